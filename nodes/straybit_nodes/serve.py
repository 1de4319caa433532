"""Starts a node of any kind from its configuration, and stops it on SIGTERM."""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import signal
from collections.abc import Callable

from straybit_nodes.config import NodeConfig
from straybit_nodes.control import Ask, BadCommandError, ControlServer, Node, Routes, control_routes
from straybit_nodes.edges import Edges
from straybit_nodes.topology import ServiceKind

_PR_SET_PDEATHSIG = 1
_M_TRIM_THRESHOLD = -1
_M_MMAP_THRESHOLD = -3


class RunningNode:
    """A node and its control port, both open."""

    def __init__(
        self, config: NodeConfig, node: Node, edges: Edges, more_routes: Routes | None = None
    ) -> None:
        self._config = config
        self.node = node
        self.edges = edges
        routes = {**control_routes(config.service.name, node), **node.routes()}
        routes.update(more_routes or {})
        self.control = ControlServer(config.token, edges.metrics, routes)

    async def open(self) -> None:
        """Open both. Raises OSError if a port is taken."""
        await self.node.open()
        await self.control.listener.open(*self._config.control)
        self.edges.log.write(
            "started", listen=self.node.listener.port, control=self.control.listener.port
        )

    async def close(self) -> None:
        """Close both, and the log."""
        await self.control.listener.close()
        await self.node.close()
        self.edges.log.write("stopped")
        self.edges.log.close()


async def start_node(config: NodeConfig, more_routes: Routes | None = None) -> RunningNode:
    """Start the node that `config` describes in the running event loop.

    Raises OSError if a port is taken.
    """
    edges = Edges(config)
    running = RunningNode(config, _make(config, edges), edges, more_routes)
    try:
        await running.open()
    except BaseException:
        await running.close()
        raise
    return running


def run_node(config: NodeConfig, *, on_renew: Callable[[Ask], None] | None = None) -> bool:
    """Start the node, block until SIGTERM or SIGINT, then shut it down.

    With `on_renew`, `POST /renew` also ends the node, unless that function raises BadCommandError.
    Return whether the caller should start a new node.
    On Linux, the kernel also ends this process if its parent dies.
    """
    with contextlib.suppress(OSError, AttributeError):
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    _reuse_read_buffers()
    return asyncio.run(_run(config, on_renew))


def _reuse_read_buffers() -> None:
    """Keep glibc from mapping asyncio's 256 KiB anew, which makes a read ten times as slow."""
    with contextlib.suppress(OSError, AttributeError):
        mallopt = ctypes.CDLL(None).mallopt
        mallopt(_M_MMAP_THRESHOLD, 1 << 20)
        mallopt(_M_TRIM_THRESHOLD, 4 << 20)


async def _run(config: NodeConfig, on_renew: Callable[[Ask], None] | None) -> bool:
    done = asyncio.Event()
    is_terminated = False

    def terminate() -> None:
        nonlocal is_terminated
        is_terminated = True
        done.set()

    def renew(ask: Ask) -> None:
        if on_renew is None:
            raise BadCommandError(409, "only a node in a container can be renewed")
        on_renew(ask)
        done.set()

    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, terminate)
    running = await start_node(config, {("POST", "/renew"): renew})
    try:
        await done.wait()
    finally:
        await running.close()
    return not is_terminated


def _make(config: NodeConfig, edges: Edges) -> Node:
    """Return a node of the configured kind; a process only loads the modules of its own kind."""
    if config.service.kind is ServiceKind.STORAGE:
        from straybit_nodes.gossip.sibling import Sibling  # noqa: PLC0415 - see above
        from straybit_nodes.storage.server import StorageNode  # noqa: PLC0415 - see above

        return StorageNode(config, edges, Sibling(config, edges))
    from straybit_nodes.gossip.member import GossipMember  # noqa: PLC0415 - see above

    member = GossipMember(config, edges)
    if config.service.kind is ServiceKind.GOSSIP:
        return member
    from straybit_nodes.balancer.server import BalancerNode  # noqa: PLC0415 - see above

    return BalancerNode(config, edges, member)
