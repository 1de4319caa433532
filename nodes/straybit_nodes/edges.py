"""A node's connections to the outside: log, metrics and dial table."""

from __future__ import annotations

from straybit_nodes.config import NodeConfig
from straybit_nodes.dial import DialTable
from straybit_nodes.logs import NodeLog
from straybit_nodes.metrics import Metrics


class Edges:
    """A node's log, metrics and dial table."""

    def __init__(self, config: NodeConfig) -> None:
        rules = config.rules
        self.log = NodeLog(config.service.name, config.log)
        self.metrics = Metrics()
        self.dials = DialTable(config.dials, connect_timeout_s=rules.connect_timeout_s, slow_failure=rules.slow_failure)
