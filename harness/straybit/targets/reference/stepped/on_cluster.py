"""Run stepped gossip on a real cluster, using only its control ports and its proxy.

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
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import Control, ControlError, Frame, NodeSilentError, View
from straybit.targets.reference.inspector import without_errors
from straybit.targets.reference.receivers import frame_read_at, notices_in
from straybit_faults.client import ProxyError
from straybit_faults.flip import Link
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.gossip.messages import UP
from straybit_nodes.topology import GENERATION, Service

SETTLE_TIMEOUT_S = 5.0
"""Time limit for everything that an exchange triggers.

This is ten times the timeout for an unreachable peer.
"""
POLL_INTERVAL_S = 0.002


class ClusterMembers:
    """The gossip nodes of `cluster`, whose timers must be off.

    Raises BackendError if they cannot be cleared.
    """

    def __init__(self, cluster: ReferenceCluster) -> None:
        self.backend = cluster
        self.topology = cluster.topology
        self._names = tuple(member.name for member in cluster.topology.members())
        self._cached_views: dict[str, View | ControlError] | None = None
        if leftovers := self._clear():
            raise BackendError(f"the cluster could not be cleared: {leftovers[0]}")

    # Resetting between trials

    def prove_clean(self) -> bool:
        """Clear every member, and return whether all are back in their initial state."""
        try:
            return not self._clear()
        except (ControlError, ProxyError, BackendError, OSError):
            return False

    def _clear(self) -> list[str]:
        """Clear every member; return the reasons why the cluster is still not clean."""
        for name in self._names:
            if not self.backend.in_service(name):
                self.backend.restart(name)
        for call in (Control.stop, Control.clear, Control.resume):
            for reply in self.backend.each(call, self._names).values():
                if isinstance(reply, ControlError):
                    raise reply
        self._cached_views = None
        return [*self._find_leftovers()]

    def _find_leftovers(self) -> Iterator[str]:
        yield from self.backend.proxy.doubts()
        for member in self.topology.members():
            view = self._current_views()[member.name]
            if isinstance(view, ControlError):
                yield str(view)
            elif not _is_freshly_started(member, view):
                yield (
                    f"{member.name} still knows {', '.join(view.entries)}; "
                    f"it marked {len(view.marked)} as failed"
                )

    def watch(self, link: Link, direction: Direction) -> None:
        """See Members."""
        self._first_unread_line = self.backend.observers.mark()
        if direction is Direction.UP:
            self._sender, self._receiver = link.caller, link.callee
        else:
            self._sender, self._receiver = link.callee, link.caller
        self._first_frame = self.backend.control(self._receiver).frames(sys.maxsize).next

    # Steps

    def exchange(self, caller: str, peer: str) -> bool:
        """See Members. The exchange fails if the caller has exited or hangs."""
        try:
            ok = self.backend.control(caller).exchange(peer).ok
        except NodeSilentError:
            ok = False
        self._settle()
        return ok

    def heartbeat(self, name: str) -> None:
        """See Members. Does nothing if the member has exited or hangs."""
        self._cached_views = None
        with suppress(NodeSilentError):
            self.backend.control(name).heartbeat()

    def kill(self, name: str) -> None:
        """See Members."""
        self.backend.kill(name)
        self._settle()

    def start(self, name: str) -> None:
        """See Members."""
        self._cached_views = None
        self.backend.restart(name)

    def _settle(self) -> None:
        """Wait until all members are idle.

        If any member was busy, require two idle checks in a row,
        because an exchange may start another one on a member that was already checked.
        """
        idle_checks_needed = 1

        def is_settled() -> bool:
            nonlocal idle_checks_needed
            self._cached_views = None
            if any(view.busy or view.queued or view.inflight for _, view in self._views()):
                idle_checks_needed = 2
            else:
                idle_checks_needed -= 1
            return idle_checks_needed == 0

        if not self.backend.clock.wait_until(is_settled, SETTLE_TIMEOUT_S, every_s=POLL_INTERVAL_S):
            raise BackendError(f"the cluster did not become idle within {SETTLE_TIMEOUT_S:g} s")

    # Observations

    def _current_views(self) -> dict[str, View | ControlError]:
        """Return the members' views, which are cached until the next step."""
        if self._cached_views is None:
            running = [name for name in self._names if self.backend.in_service(name)]
            self._cached_views = self.backend.each(Control.view, running)
        return self._cached_views

    def _views(self) -> Iterable[tuple[str, View]]:
        return without_errors(self._current_views()).items()

    def views(self) -> Mapping[str, Beliefs]:
        """See Members."""
        return {name: view.entries for name, view in self._views()}

    def marked(self) -> Mapping[str, frozenset[str]]:
        """See Members."""
        return {name: frozenset(view.marked) for name, view in self._views()}

    def silent(self) -> tuple[str, ...]:
        """See Members."""
        return tuple(
            name
            for name, view in self._current_views().items()
            if isinstance(view, NodeSilentError)
        )

    def came(self) -> Mapping[str, int]:
        """See Members. The counts come from the receiver's list of frames."""
        return Counter(
            frame.kind or "unreadable"
            for frame in self._received_frames()
            if frame.sender in (self._sender, "")
        )

    def felt(self, receipt: Receipt) -> float | None:
        """See Members."""
        return frame_read_at(receipt, self._received_frames())

    def _received_frames(self) -> tuple[Frame, ...]:
        try:
            return self.backend.control(self._receiver).frames(self._first_frame).frames
        except ControlError:
            return ()

    def notices(self) -> list[Notice]:
        """See Members. The notices are read from the members' logs."""
        lines = self.backend.observers.seen(since=self._first_unread_line)
        self._first_unread_line += len(lines)
        return notices_in(lines, is_sure=True)


def _is_freshly_started(member: Service, view: View) -> bool:
    """Return whether `member` runs and knows only itself, with its initial values."""
    if view.state != "running" or view.marked or view.entries.keys() != {member.name}:
        return False
    own = view.entries[member.name]
    actual = (own.address, own.status, own.generation, own.version)
    initial = (member.address, UP, GENERATION, 0)
    return actual == initial
