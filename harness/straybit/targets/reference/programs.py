"""The program that the fork server runs in its children.

The fork server preloads this module, so that its children need not import the node code.
"""

from __future__ import annotations

from typing import Any

import msgspec

import straybit_nodes.balancer.server
import straybit_nodes.gossip.member
import straybit_nodes.storage.server  # noqa: F401 - imported here, before the fork, so that nodes start faster
from straybit_nodes.config import NodeConfig
from straybit_nodes.serve import run_node


def node(config: dict[str, Any]) -> None:
    """Run the configured node until SIGTERM."""
    run_node(msgspec.convert(config, NodeConfig))
