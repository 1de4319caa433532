"""Which services run, and how the others ended. Pure, except for locks and the time."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from straybit.target import Exit

OUTSIDE = frozenset({signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT})
"""Signals that a crashing process does not send itself:
they come from a user, or from a kernel short of memory.
"""


def ended_from_outside(status: int) -> str:
    """Return the external cause of a service's unexpected end,
    or an empty string if the service itself caused it.

    `status` is as in `Exit`. A node exits with 0 only if it is told to stop.
    Shells and Java exit with 128 plus the number of the signal that ended their child,
    or themselves.
    """
    if status == 0:
        return "somebody else ended it"
    number = status - 128 if status > 128 else -status
    return f"somebody else ended it with {signal.Signals(number).name}" if number in OUTSIDE else ""


@dataclass
class _Life:
    """The state of a service since its last start.

    `asked` means that the harness has told it to end.
    """

    since: float = float("-inf")
    starts: int = 0
    exit: Exit | None = None
    asked: bool = False
    paused: bool = False
    short_of_memory: bool = False


class ExitTracker:
    """Keeps track of services, and calls `on_exit` once for each unexpected exit.

    Events may arrive late, twice, in any order and on any thread.
    `harness` names services that are not under test:
    their exit is the host's fault, and proves nothing about a flip.
    """

    def __init__(self, harness: Iterable[str] = ()) -> None:
        self.on_exit: Callable[[Exit], None] = lambda _: None
        self._harness = frozenset(harness)
        self._mutex = threading.RLock()  # reentrant: see straybit.backends.threads on Ctrl-C
        self._changed = threading.Condition(self._mutex)
        self._lives: dict[str, _Life] = {}
        self._exits: list[Exit] = []
        self._closing = False
        self.lost = False
        """Whether the engine is gone. Nothing is known about any service from then on."""

    # -- questions ---------------------------------------------------------------------------------

    def running(self, name: str) -> bool:
        """See Services.running."""
        with self._mutex:
            life = self._lives.get(name)
            return not self.lost and life is not None and life.exit is None and not life.paused

    def ended(self, name: str) -> Exit | None:
        """Return the exit of the service's last start, or None if it is still running."""
        with self._mutex:
            life = self._lives.get(name)
            return life.exit if life is not None else None

    def taken_away(self, name: str) -> bool:
        """Return whether a service is paused, or has ended because it was told to."""
        with self._mutex:
            life = self._lives[name]
            return life.paused or (life.asked and life.exit is not None)

    def exits(self) -> tuple[Exit, ...]:
        """See Services.exits."""
        with self._mutex:
            return tuple(self._exits)

    def starts(self, name: str) -> int:
        """Return how often a service was started again."""
        return self._lives[name].starts

    def wait(self, names: Iterable[str], within_s: float) -> bool:
        """Return whether all of these services end in time.

        If the engine is lost, they count as ended.
        """
        wanted = list(names)
        with self._mutex:
            return self._changed.wait_for(
                lambda: self.lost or all(map(self.ended, wanted)), within_s
            )

    def wait_past(self, name: str, start: int, within_s: float) -> bool:
        """Return whether, within `within_s`,
        that start of the service ends or the whole system begins to stop.
        """
        with self._mutex:
            return self._changed.wait_for(
                lambda: (
                    self.lost
                    or self._closing
                    or self.ended(name) is not None
                    or self.starts(name) != start
                ),
                within_s,
            )

    def add(self, names: Iterable[str]) -> None:
        """Keep track of services that run already."""
        self._lives |= {name: _Life() for name in names}

    # -- what the harness does ---------------------------------------------------------------------

    def starting(self, name: str, t: float | None = None) -> None:
        """Record that a service is about to start, or did at `t`.

        Later events about its previous start are ignored.
        """
        with self._mutex:
            earlier = self._lives.get(name, _Life())
            self._lives[name] = _Life(since=t or time.monotonic(), starts=earlier.starts + 1)
            self._changed.notify_all()

    def ending(self, name: str) -> bool:
        """Record that a service is about to be stopped, so that its exit is expected.

        Return whether it was paused.
        """
        with self._mutex:
            life = self._lives[name]
            life.asked, life.paused, was = True, False, life.paused
            return was

    def set_paused(self, name: str, paused: bool) -> None:
        """Record that a service is paused, or is not any more."""
        with self._mutex:
            self._lives[name].paused = paused

    def closing(self) -> None:
        """Record that everything is about to be stopped."""
        with self._mutex:
            self._closing = True
            self._changed.notify_all()

    # -- events ------------------------------------------------------------------------------------

    def short_of_memory(self, name: str, t: float) -> None:
        """Record that the kernel killed a process of the service for lack of memory,
        at `t` on the monotonic clock.
        """
        with self._mutex:
            life = self._lives.get(name)
            if life is not None and t >= life.since:
                life.short_of_memory = True

    def is_news(self, name: str, t: float) -> bool:
        """Return whether an exit at `t` would be of the service's last start, unexpected,
        and not known yet.
        """
        with self._mutex:
            life = self._lives.get(name)
            return life is not None and t >= life.since and life.exit is None and not life.asked

    def died(self, name: str, status: int, t: float, *, oom: bool = False) -> None:
        """Record that a service ended at `t`; `status` is as in `Exit`.

        Exits of an earlier start are ignored.
        """
        with self._mutex:
            life = self._lives.get(name)
            if life is None or t < life.since or life.exit is not None:
                return
            host = self.cause(name, status)
            if status == -signal.SIGKILL and (oom or life.short_of_memory):
                host = "killed for memory"
            life.exit = Exit(t, name, status, host)
            if not life.asked:
                self._exits.append(life.exit)
            self._changed.notify_all()
        if not life.asked:
            self.on_exit(life.exit)

    def cause(self, name: str, status: int) -> str:
        """Return why an unexpected exit proves nothing about a flip.

        Empty if the service has crashed.
        """
        return (
            "it is part of straybit, and ended unexpectedly"
            if name in self._harness
            else ended_from_outside(status)
        )

    def lose(self, name: str, why: str) -> None:
        """Record the loss of evidence that verdicts need, although `name` has not ended."""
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
        self.lose("docker", f"the Docker engine is gone ({why})")
