"""A guard around a user's system:
any error in one of its methods becomes one line that names the method.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import deepcopy
from typing import TypeVar
from weakref import WeakSet

from straybit.target import Answer, Notice, State, Step, System
from straybit.trial.errors import TargetError
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

T = TypeVar("T")

ENDED_S = 1.0
"""How long to wait for the backend to report that a service has ended.

Its clients may fail earlier.
"""


_BUSY: WeakSet[System] = WeakSet()


def call_guarded(owner: str, method: str, call: Callable[[], T], limit_s: float) -> T:
    """Return the result of `call`.

    Raises TargetError if it raises or takes over `limit_s` seconds.
    """
    answers: list[T] = []
    errors: list[BaseException] = []

    def work() -> None:
        try:
            answers.append(call())
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=work, name=f"straybit-{method}", daemon=True)
    thread.start()
    thread.join(limit_s)
    if errors:
        what = " ".join(f"{type(errors[0]).__name__}: {errors[0]}".split())
        raise TargetError(f"{owner}.{method} raised {what}") from errors[0]
    if not answers:
        raise TargetError(
            f"{owner}.{method} did not return within {limit_s:g} s; "
            "put a timeout on what it waits for"
        )
    return answers[0]


class Guard(System):
    """Calls `system` for one trial.

    Trials cannot share it, because `notices` returns each notice only once.
    """

    def __init__(self, system: System) -> None:
        self.backend = system.backend
        self.is_stepped = system.is_stepped
        self.checks = system.checks
        self.steady_s = system.steady_s
        self.restart_within_s = system.restart_within_s
        self.sent_within_s = system.sent_within_s
        self.drives_after = system.drives_after
        self.application_replicas = system.application_replicas
        self._system = system
        self._name = type(system).__name__
        self._exits: int | None = None  # known from the beginning of the trial

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Reserve the system for one trial. Raises TargetError if another trial is using it."""
        if self._system in _BUSY:
            raise TargetError(
                f"{self._name} runs one trial at a time: end the other `with` block first"
            )
        _BUSY.add(self._system)
        self._exits = len(self.backend.exits())
        try:
            yield
        finally:
            _BUSY.discard(self._system)

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System."""
        return [
            *self.backend.doubts(),
            *self._all("prepare", str, lambda: self._system.prepare(flips)),
        ]

    def steady(self) -> Iterable[str]:
        """See System."""
        return self._unless_ended(
            lambda: self._all("steady", str, self._system.steady), self._ended()
        )

    def drive(self, link: str) -> Iterable[Answer]:
        """See System."""
        return self._unless_ended(
            lambda: self._all("drive", Answer, lambda: self._system.drive(link)), ()
        )

    def reread(self) -> Iterable[Answer]:
        """See System."""
        return self._unless_ended(lambda: self._all("reread", Answer, self._system.reread), ())

    def notices(self) -> Iterable[Notice]:
        """See System."""
        notices = self._all("notices", Notice, self._system.notices)
        now = self.backend.clock.now()
        if late := [notice for notice in notices if notice.at > now]:
            raise TargetError(
                f"{self._name}.notices: {late[0]} is in the future; "
                "take `at` from backend.clock.now()"
            )
        return notices

    def golden(self) -> State:
        """See System."""
        return self._state(self._system.golden)

    def state(self) -> State:
        """See System."""
        return self._unless_ended(lambda: self._state(self._system.state), {})

    def felt(self, receipt: Receipt) -> float | None:
        """See System."""
        return self._call("felt", lambda: self._system.felt(receipt))

    def came(self, link: str) -> str:
        """See System."""
        return self._call("came", lambda: self._system.came(link))

    def lost(self) -> Iterable[str]:
        """See System."""
        return self._all("lost", str, self._system.lost)

    def go_on(self) -> Iterator[Step]:
        """See System."""
        return self._steps("go_on", self._system.go_on)

    def aftershock(self) -> Iterator[Step]:
        """See System."""
        return self._steps("aftershock", self._system.aftershock)

    def _call(self, method: str, call: Callable[[], T]) -> T:
        return call_guarded(self._name, method, call, self._system.call_within_s)

    def _ended(self) -> Iterator[str]:
        """Yield a line for each service that has ended by itself since the trial began."""
        yield from (f"{exit.service} has ended" for exit in self.backend.exits()[self._exits :])

    def _unless_ended(self, ask: Callable[[], T], otherwise: T) -> T:
        """Return what `ask` returns.

        If it raises because a service has just ended, return `otherwise`.
        Few clients handle a crashed service, and the crash is an outcome of the trial,
        not an error of the target.
        """
        try:
            return ask()
        except TargetError:
            if self._exits is None or not self.backend.clock.wait_until(
                lambda: any(self._ended()), ENDED_S
            ):
                raise
            return otherwise

    def _steps(self, method: str, call: Callable[[], Iterator[Step]]) -> Iterator[Step]:
        steps = iter(self._call(method, call))
        end = object()
        while (step := self._call(method, lambda: next(steps, end))) is not end:
            yield step  # type: ignore[misc]  # `end` is never yielded

    def _all(self, method: str, kind: type[T], call: Callable[[], Iterable[T]]) -> list[T]:
        def ask() -> object:
            found = call()
            return found if isinstance(found, str) or not isinstance(found, Iterable) else [*found]

        found = self._call(method, ask)
        if isinstance(found, list) and all(isinstance(one, kind) for one in found):
            return found
        raise TargetError(
            f"{self._name}.{method} returned {found!r}; return a list of {kind.__name__}"
        )

    def _state(self, call: Callable[[], State]) -> State:
        state = self._call("state", call)
        if not isinstance(state, Mapping) or any(
            not isinstance(one, Mapping | None) for one in state.values()
        ):
            raise TargetError(
                f"{self._name}.state returned {state!r}; return {{service: {{fact: value}}}}"
            )
        return deepcopy(state)  # a system may reuse the same dictionary and change its values
