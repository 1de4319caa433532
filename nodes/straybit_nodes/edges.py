"""A node's connections to the outside: log, metrics and dial table."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.logs import NodeLog
from straybit_nodes.metrics import Metrics
from straybit_nodes.topology import ServiceKind

STREAM_LIMIT = 64 * 1024
"""Number of bytes that a stream reads ahead; limits the memory of a stalled connection."""


class DialTable:
    """Connects to a role at an advertised address through the proxy of this node's own link.

    An address that is not in the table is never contacted.
    It behaves like a black hole (TimeoutError after `connect_timeout_s`)
    or, if `slow_failure` is off,
    like a host that refuses connections (ConnectionRefusedError at once).
    """

    def __init__(
        self, rows: Iterable[Dial], *, connect_timeout_s: float = 0.5, slow_failure: bool = True
    ) -> None:
        self.rows = {(row.address, row.role): (row.host, row.port) for row in rows}
        self._timeout_s = connect_timeout_s
        self._slow = slow_failure

    async def find(self, address: int, role: ServiceKind) -> tuple[str, int]:
        """Return the host and port for `role` at `address`; for a black hole, wait until cancelled.

        Raises ConnectionRefusedError for an unknown address if `slow_failure` is off.
        """
        place = self.rows.get((address, role))
        if place is None and self._slow:
            await asyncio.get_running_loop().create_future()
        if place is None:
            raise ConnectionRefusedError(f"nobody has the role {role} at address {address}")
        return place

    async def connect(
        self, address: int, role: ServiceKind
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Open a new connection.

        Raises TimeoutError after `connect_timeout_s`,
        and OSError if the host refuses the connection.
        """
        async with asyncio.timeout(self._timeout_s):
            return await asyncio.open_connection(
                *await self.find(address, role), limit=STREAM_LIMIT
            )


class Edges:
    """A node's log, metrics and dial table."""

    def __init__(self, config: NodeConfig) -> None:
        rules = config.rules
        self.log = NodeLog(config.service.name, config.log)
        self.metrics = Metrics()
        self.dials = DialTable(
            config.dials, connect_timeout_s=rules.connect_timeout_s, slow_failure=rules.slow_failure
        )
