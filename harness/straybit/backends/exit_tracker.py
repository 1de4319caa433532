"""Track which services are running, and record their exits."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

import msgspec

from straybit.target import Exit

ENGINE = "docker"
"""The service in an `Exit` which says that the way to all containers has failed."""

EXTERNAL_SIGNALS = frozenset(
    {signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT}
)
"""Signals that come from a user or from a kernel short of memory, never from a crash."""


def describe_external_cause(status: int) -> str:
    """Describe the external cause of an unexpected exit, or return an empty string for a crash.

    `status` is as in `Exit`. A node exits with 0 only if it is told to stop.
    Shells and Java exit with 128 plus the number of the signal that killed them or their child.
    """
    if status == 0:
        return "another process stopped it"
    signal_number = status - 128 if status > 128 else -status
    if signal_number in EXTERNAL_SIGNALS:
        return f"another process killed it with {signal.Signals(signal_number).name}"
    return ""


@dataclass
class _ServiceState:
    """The state of a service since its last start.

    `exit_expected` means that the harness has told it to stop.
    """

    since: float = float("-inf")
    starts: int = 0
    exit: Exit | None = None
    exit_expected: bool = False
    paused: bool = False
    short_of_memory: bool = False


class ExitTracker:
    """Keeps track of services, and calls `on_exit` once for each unexpected exit.

    Events may arrive late, twice, in any order and on any thread.
    `harness` names services that are not under test:
    their exits count as host problems, and prove nothing about a flip.
    """

    def __init__(self, harness: Iterable[str] = ()) -> None:
        self.on_exit: Callable[[Exit], None] = lambda _: None
        self._harness = frozenset(harness)
        self._mutex = threading.RLock()  # reentrant: see straybit.backends.threads on Ctrl-C
        self._changed = threading.Condition(self._mutex)
        self._states: dict[str, _ServiceState] = {}
        self._exits: list[Exit] = []
        self._reported = 0  # how many of them `exits` has returned
        self._closing = False
        self.lost = False
        """Whether the engine is gone. If so, the state of every service is unknown."""

    # -- queries -----------------------------------------------------------------------------------

    def running(self, name: str) -> bool:
        """See Services.running."""
        with self._mutex:
            state = self._states.get(name)
            return not self.lost and state is not None and state.exit is None and not state.paused

    def ended(self, name: str) -> Exit | None:
        """Return the exit of the service's last start, or None if it is still running."""
        with self._mutex:
            state = self._states.get(name)
            return state.exit if state is not None else None

    def is_down_on_purpose(self, name: str) -> bool:
        """Return whether a service is paused, or has exited because it was told to."""
        with self._mutex:
            state = self._states[name]
            return state.paused or (state.exit_expected and state.exit is not None)

    def exits(self) -> tuple[Exit, ...]:
        """See Services.exits."""
        with self._mutex:
            self._reported = len(self._exits)
            return tuple(self._exits)

    def starts(self, name: str) -> int:
        """Return how many starts of the service have been recorded."""
        return self._states[name].starts

    def wait(self, names: Iterable[str], within_s: float) -> bool:
        """Return whether all of these services exit in time.

        If the engine is lost, they count as having exited.
        """
        services = list(names)

        def all_exited() -> bool:
            return self.lost or all(map(self.ended, services))

        with self._mutex:
            return self._changed.wait_for(all_exited, within_s)

    def wait_past(self, name: str, start: int, within_s: float) -> bool:
        """Wait until a service exits or restarts, or the whole system begins to stop.

        `start` is the value of `starts` for the process to wait for.
        Return False if none of this happens within `within_s` seconds.
        """

        def is_over() -> bool:
            if self.lost or self._closing:
                return True
            return self.ended(name) is not None or self.starts(name) != start

        with self._mutex:
            return self._changed.wait_for(is_over, within_s)

    def add(self, names: Iterable[str]) -> None:
        """Track services that are already running."""
        self._states |= {name: _ServiceState() for name in names}

    # -- what the harness does ---------------------------------------------------------------------

    def starting(self, name: str, t: float | None = None) -> None:
        """Record that a service is about to start, or that it started at `t`.

        Later events about its previous start are ignored.
        """
        with self._mutex:
            earlier = self._states.get(name, _ServiceState())
            self._states[name] = _ServiceState(
                since=t or time.monotonic(), starts=earlier.starts + 1
            )
            self._changed.notify_all()

    def expect_exit(self, name: str) -> bool:
        """Record that a service is about to be stopped, so that its exit is expected.

        Return whether it was paused.
        """
        with self._mutex:
            state = self._states[name]
            was_paused = state.paused
            state.exit_expected = True
            state.paused = False
            return was_paused

    def expect_no_exit(self, name: str) -> None:
        """Undo `expect_exit`. A service that has exited is no longer down on purpose."""
        with self._mutex:
            state = self._states[name]
            state.exit_expected = False
            if state.exit is not None:
                state.exit = msgspec.structs.replace(state.exit, host="", was_signalled=False)

    def set_paused(self, name: str, paused: bool) -> None:
        """Record that a service was paused or resumed."""
        with self._mutex:
            self._states[name].paused = paused

    def forget_exits(self) -> None:
        """Empty the list of unexpected exits."""
        with self._mutex:
            self._exits.clear()
            self._reported = 0

    def excuse_stop(self, name: str) -> None:
        """Record that another program has stopped a service for a good reason.

        An exit that `exits` has returned stays in the list, because callers count its entries.
        """
        with self._mutex:
            state = self._states[name]
            if state.exit is not None and not state.exit.was_signalled:
                return
            state.exit_expected = True
            if state.exit in self._exits[self._reported :]:
                self._exits.remove(state.exit)

    def closing(self) -> None:
        """Record that everything is about to be stopped."""
        with self._mutex:
            self._closing = True
            self._changed.notify_all()

    # -- events ------------------------------------------------------------------------------------

    def short_of_memory(self, name: str, t: float) -> None:
        """Record that the kernel killed a process of the service at `t` for lack of memory."""
        with self._mutex:
            state = self._states.get(name)
            if state is not None and t >= state.since:
                state.short_of_memory = True

    def is_unexpected(self, name: str, t: float) -> bool:
        """Return whether an exit at `t` would be a new, unexpected exit of the current process."""
        with self._mutex:
            state = self._states.get(name)
            return (
                state is not None
                and t >= state.since
                and state.exit is None
                and not state.exit_expected
            )

    def died(self, name: str, status: int, t: float, *, oom: bool = False) -> None:
        """Record that a service exited at `t`; `status` is as in `Exit`.

        Exits of an earlier start are ignored.
        """
        with self._mutex:
            state = self._states.get(name)
            if state is None or t < state.since or state.exit is not None:
                return
            external_cause = self.cause(name, status)
            was_signalled = bool(external_cause) and name not in self._harness
            if status == -signal.SIGKILL and (oom or state.short_of_memory):
                external_cause = "killed for memory"
                was_signalled = False
            state.exit = Exit(t, name, status, external_cause, was_signalled=was_signalled)
            if not state.exit_expected:
                self._exits.append(state.exit)
            self._changed.notify_all()
        if not state.exit_expected:
            self.on_exit(state.exit)

    def cause(self, name: str, status: int) -> str:
        """Return the external cause of an unexpected exit, or an empty string for a crash."""
        if name in self._harness:
            return "it is part of straybit, and exited unexpectedly"
        return describe_external_cause(status)

    def lose(self, name: str, why: str) -> None:
        """Record that evidence from `name` was lost. This counts as an exit caused by the host."""
        with self._mutex:
            exit = Exit(time.monotonic(), name, -1, why)
            self._exits.append(exit)
        self.on_exit(exit)

    def lose_engine(self, why: str) -> None:
        """Record once that the engine is gone, unless everything is being stopped."""
        with self._mutex:
            if self._closing or self.lost:
                return
            self.lost = True
            self._changed.notify_all()
        self.lose(ENGINE, f"the Docker engine is gone ({why})")
