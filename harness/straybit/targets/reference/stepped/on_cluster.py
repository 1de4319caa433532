"""Stepped gossip nodes on a real cluster, through its control ports and its proxy alone.

Between trials, all members are stopped, cleared and resumed.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from straybit.backends import BackendError
from straybit.target import Notice
from straybit.targets.reference.beliefs import Beliefs
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import Control, ControlError, Frame, NodeSilentError, View
from straybit.targets.reference.receivers import felt, notice_of
from straybit_faults.client import ProxyError
from straybit_faults.flip import Link
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.gossip.messages import UP
from straybit_nodes.topology import GENERATION

SETTLE_S = 5.0
"""Time limit for everything that an exchange starts:
ten times the timeout of an unreachable peer.
"""
LOOK_EVERY_S = 0.002


class ClusterMembers:
    """The gossip nodes of `cluster`, whose timers must be off.

    Raises BackendError if they cannot be cleared.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.backend = cluster
        self.topology = cluster.topology
        self._names = tuple(member.name for member in cluster.topology.members())
        self._seen: dict[str, View | ControlError] | None = None
        if doubts := self._clear():
            raise BackendError(f"the cluster could not be cleared: {doubts[0]}")

    # -- as good as new ----------------------------------------------------------------------------

    def prove_clean(self) -> bool:
        """Clear every member, and return whether all of them are as good as new."""
        try:
            return not self._clear()
        except (ControlError, ProxyError, BackendError, OSError):
            return False

    def _clear(self) -> list[str]:
        """Clear every member; return the reasons why the cluster is still not clean."""
        for name in self._names:
            if not self.backend.in_service(name):
                self.backend.restart(name)
        for step in (Control.stop, Control.clear, Control.resume):
            for answer in self.backend.each(step, self._names).values():
                if isinstance(answer, ControlError):
                    raise answer
        self._seen = None
        return [*self._doubts()]

    def _doubts(self) -> Iterator[str]:
        yield from self.backend.proxy.doubts()
        for member in self.topology.members():
            view = self._look()[member.name]
            if isinstance(view, ControlError):
                yield str(view)
                continue
            own = view.entries.get(member.name)
            alone = own is not None and len(view.entries) == 1
            said = own and (own.address, own.status, own.generation, own.version)
            if (
                not alone
                or said != (member.address, UP, GENERATION, 0)
                or view.marked
                or view.state != "running"
            ):
                yield (
                    f"{member.name} still knows {', '.join(view.entries)}; "
                    f"it marked {len(view.marked)} as failed"
                )

    def watch(self, link: Link, direction: Direction) -> None:
        """See Members."""
        self._mark = self.backend.observers.mark()
        ends = (link.caller, link.callee)
        self._sender, self._hit = ends if direction is Direction.UP else reversed(ends)
        self._frames = self.backend.control(self._hit).frames(sys.maxsize).next

    # -- steps -------------------------------------------------------------------------------------

    def exchange(self, caller: str, peer: str) -> bool:
        """See Members. The exchange fails if the caller has ended or hangs."""
        try:
            ok = self.backend.control(caller).exchange(peer).ok
        except NodeSilentError:
            ok = False
        self._settle()
        return ok

    def heartbeat(self, name: str) -> None:
        """See Members. Does nothing if the member has ended or hangs."""
        self._seen = None
        with suppress(NodeSilentError):
            self.backend.control(name).heartbeat()

    def kill(self, name: str) -> None:
        """See Members."""
        self.backend.kill(name)
        self._settle()

    def start(self, name: str) -> None:
        """See Members."""
        self._seen = None
        self.backend.restart(name)

    def _settle(self) -> None:
        """Wait until all members are idle. Once one was seen busy, all must be idle twice in a row.

        One exchange may start another on a member that was already checked.
        """
        needed = 1

        def quiet() -> bool:
            nonlocal needed
            self._seen = None
            busy = any(view.busy or view.queued or view.inflight for _, view in self._views())
            needed = 2 if busy else needed - 1
            return needed == 0

        if not self.backend.clock.wait_until(quiet, SETTLE_S, every_s=LOOK_EVERY_S):
            raise BackendError(f"the cluster did not become idle within {SETTLE_S:g} s")

    # -- what is seen ------------------------------------------------------------------------------

    def _look(self) -> dict[str, View | ControlError]:
        """Return the members' views, which are cached until the next step."""
        if self._seen is None:
            up = [name for name in self._names if self.backend.in_service(name)]
            self._seen = self.backend.each(Control.view, up)
        return self._seen

    def _views(self) -> Iterable[tuple[str, View]]:
        return ((name, view) for name, view in self._look().items() if isinstance(view, View))

    def views(self) -> Mapping[str, Beliefs]:
        """See Members."""
        return {name: view.entries for name, view in self._views()}

    def marked(self) -> Mapping[str, frozenset[str]]:
        """See Members."""
        return {name: frozenset(view.marked) for name, view in self._views()}

    def silent(self) -> tuple[str, ...]:
        """See Members."""
        return tuple(
            name for name, view in self._look().items() if isinstance(view, NodeSilentError)
        )

    def came(self) -> Mapping[str, int]:
        """See Members. The receiver counts them."""
        return Counter(
            frame.kind or "unreadable"
            for frame in self._received()
            if frame.sender in (self._sender, "")
        )

    def felt(self, receipt: Receipt) -> float | None:
        """See Members."""
        return felt(receipt, self._received())

    def _received(self) -> tuple[Frame, ...]:
        try:
            return self.backend.control(self._hit).frames(self._frames).frames
        except ControlError:
            return ()

    def notices(self) -> list[Notice]:
        """See Members. They come from the members' logs."""
        lines = self.backend.observers.seen(since=self._mark)
        self._mark += len(lines)
        return [notice for line in lines if (notice := notice_of(line, is_sure=True)) is not None]
