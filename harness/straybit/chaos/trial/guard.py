"""A wrapper that turns any error in a user's `System` into one line that names the method."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from copy import deepcopy
from dataclasses import replace
from functools import partial
from typing import TypeVar
from weakref import WeakSet

from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.instruments import HealthCheck, HealthProbe, InstrumentedSystem
from straybit.target import Answer, Notice, State, Step, System
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

T = TypeVar("T")

EXIT_REPORT_TIMEOUT_S = 1.0
"""How long to wait for the backend to report that a service has exited.

Clients of the service may fail before the backend knows.
"""


_SYSTEMS_IN_USE: WeakSet[System] = WeakSet()


def call_guarded(owner: str, method: str, call: Callable[[], T], limit_s: float) -> T:
    """Return the result of `call`.

    Raises TargetError if the call fails or takes longer than `limit_s` seconds.
    """
    results: list[T] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            results.append(call())
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=run, name=f"straybit-{method}", daemon=True)
    thread.start()
    thread.join(limit_s)
    if errors:
        error = errors[0]
        one_line = " ".join(f"{type(error).__name__}: {error}".split())
        raise TargetError(f"{owner}.{method} raised {one_line}") from error
    if not results:
        raise TargetError(
            f"{owner}.{method} did not return within {limit_s:g} s; "
            "put a timeout on what it waits for"
        )
    return results[0]


class _Plain(InstrumentedSystem):
    """The instruments of a system that only has the released methods."""

    probe_advice = "The system's steady() must notice the fault."

    def __init__(self, system: System) -> None:
        self._system = system

    def steady(self) -> Iterable[str]:
        return self._system.steady()


class Guard(InstrumentedSystem):
    """Wraps `system` for one trial, adding timeouts and checks of return values.

    Trials cannot share a system, because `notices` returns each notice only once.
    """

    def __init__(self, system: System) -> None:
        self.backend = system.backend
        self.is_stepped = system.is_stepped
        self.checks = system.checks
        self.check_advice = system.check_advice
        self.steady_s = system.steady_s
        self.restart_within_s = system.restart_within_s
        self.sent_within_s = system.sent_within_s
        self.drives_after = system.drives_after
        self.application_replicas = system.application_replicas
        self.stalls_change_state = system.stalls_change_state
        self._instruments = system if isinstance(system, InstrumentedSystem) else _Plain(system)
        self.probe_advice = self._instruments.probe_advice
        self.tainted_baseline = self._instruments.tainted_baseline
        self._system = system
        self._name = type(system).__name__
        self._exits_before_trial: int | None = None  # set when the trial begins

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Reserve the system for one trial. Raises TargetError if another trial is using it."""
        if self._system in _SYSTEMS_IN_USE:
            raise TargetError(
                f"{self._name} runs one trial at a time: end the other `with` block first"
            )
        _SYSTEMS_IN_USE.add(self._system)
        self._exits_before_trial = len(self.backend.exits())
        try:
            yield
        finally:
            _SYSTEMS_IN_USE.discard(self._system)

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System."""
        doubts = list(self.backend.doubts())
        doubts += self._call_for_list("prepare", str, lambda: self._system.prepare(flips))
        self.application_replicas = self._system.application_replicas  # may depend on the flips
        return doubts

    def steady(self) -> Iterable[str]:
        """See System."""
        return self._check_health(self._system.steady)

    def health_probes(self, *, is_disrupted: bool) -> Sequence[HealthProbe]:
        """See InstrumentedSystem."""
        probes = self._instruments.health_probes(is_disrupted=is_disrupted)
        return [replace(probe, run=partial(self._check_health, probe.run)) for probe in probes]

    def caller_probes(self, since: float) -> Sequence[HealthProbe]:
        """See InstrumentedSystem."""
        return self._instruments.caller_probes(since)

    def find_dead(self, since: float) -> Sequence[str]:
        """See InstrumentedSystem."""
        return self._instruments.find_dead(since)

    def quote_log(self, node: str) -> str:
        """See InstrumentedSystem."""
        return self._instruments.quote_log(node)

    def _check_health(self, check: HealthCheck) -> Iterable[str]:
        return self._unless_crashed(
            lambda: self._call_for_list("steady", str, check), self._describe_exits()
        )

    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        """See InstrumentedSystem."""
        return self._instruments.describe_reaction(check, receipt)

    def describe_reaction_to_rot(self, check: str | None, receipt: RotReceipt) -> str:
        """See InstrumentedSystem."""
        return self._instruments.describe_reaction_to_rot(check, receipt)

    def suggest_checks(self, history: TrialHistory) -> Sequence[str]:
        """See InstrumentedSystem."""
        return self._instruments.suggest_checks(history)

    def missing_logs(self, nodes: Collection[str], check: str | None = None) -> Sequence[str]:
        """See InstrumentedSystem."""
        return self._instruments.missing_logs(nodes, check)

    def limits_reached(self, since: float) -> Sequence[str]:
        """See InstrumentedSystem."""
        return self._instruments.limits_reached(since)

    def note_disturbance(self) -> None:
        """See InstrumentedSystem."""
        self._instruments.note_disturbance()

    def remember_damage(self) -> None:
        """See InstrumentedSystem."""
        self._instruments.remember_damage()

    def why_no_alarm(self) -> str:
        """Raise UnsupportedError."""
        raise UnsupportedError(
            "only the model of S3 has alarms; use expect_detected(by=NAME) for your own checks"
        )

    def drive(self, link: str) -> Iterable[Answer]:
        """See System."""
        drive_link = partial(self._system.drive, link)
        return self._unless_crashed(lambda: self._call_for_list("drive", Answer, drive_link), ())

    def reread(self) -> Iterable[Answer]:
        """See System."""
        return self._unless_crashed(
            lambda: self._call_for_list("reread", Answer, self._system.reread), ()
        )

    def notices(self) -> Iterable[Notice]:
        """See System."""
        notices = self._call_for_list("notices", Notice, self._system.notices)
        now = self.backend.clock.now()
        for notice in notices:
            if notice.at > now:
                raise TargetError(
                    f"{self._name}.notices: {notice} is in the future; "
                    "take `at` from backend.clock.now()"
                )
        return notices

    def golden(self) -> State:
        """See System."""
        return self._call_for_state(self._system.golden)

    def state(self) -> State:
        """See System."""
        return self._unless_crashed(lambda: self._call_for_state(self._system.state), {})

    def sampling_in_background(self, keep: Callable[[State], None]) -> AbstractContextManager[None]:
        """See Managed."""
        return self._system.sampling_in_background(keep)

    def felt(self, receipt: Receipt) -> float | None:
        """See System."""
        return self._call("felt", lambda: self._system.felt(receipt))

    def came(self, link: str) -> str:
        """See System."""
        return self._call("came", lambda: self._system.came(link))

    def lost(self) -> Iterable[str]:
        """See System."""
        return self._call_for_list("lost", str, self._system.lost)

    def go_on(self) -> Iterator[Step]:
        """See System."""
        return self._call_for_steps("go_on", self._system.go_on)

    def aftershock(self) -> Iterator[Step]:
        """See System."""
        return self._call_for_steps("aftershock", self._system.aftershock)

    def _call(self, method: str, call: Callable[[], T]) -> T:
        return call_guarded(self._name, method, call, self._system.call_within_s)

    def _describe_exits(self) -> Iterator[str]:
        """Yield a line for each service that has exited by itself since the trial began."""
        for exit in self.backend.exits()[self._exits_before_trial :]:
            yield f"{exit.service} has exited"

    def _unless_crashed(self, call: Callable[[], T], fallback: T) -> T:
        """Return the result of `call`, or `fallback` if it raises because a service has exited.

        Few clients handle a crashed service, and the crash is an outcome of the trial,
        not an error of the target.
        """
        try:
            return call()
        except TargetError:
            if self._exits_before_trial is None:
                raise
            if not self.backend.clock.wait_until(self._has_service_exited, EXIT_REPORT_TIMEOUT_S):
                raise
            return fallback

    def _has_service_exited(self) -> bool:
        return any(self._describe_exits())

    def _call_for_steps(self, method: str, call: Callable[[], Iterator[Step]]) -> Iterator[Step]:
        steps = iter(self._call(method, call))
        end = object()
        while (step := self._call(method, lambda: next(steps, end))) is not end:
            yield step  # type: ignore[misc]  # `end` is never yielded

    def _call_for_list(
        self, method: str, item_type: type[T], call: Callable[[], Iterable[T]]
    ) -> list[T]:
        def call_and_consume() -> object:
            # A generator runs the user's code while it is consumed, so that is guarded, too.
            result = call()
            if isinstance(result, str) or not isinstance(result, Iterable):
                return result
            return list(result)

        result = self._call(method, call_and_consume)
        if isinstance(result, list) and all(isinstance(item, item_type) for item in result):
            return result
        raise TargetError(
            f"{self._name}.{method} returned {result!r}; return a list of {item_type.__name__}"
        )

    def _call_for_state(self, call: Callable[[], State]) -> State:
        state = self._call("state", call)
        is_valid = isinstance(state, Mapping) and all(
            isinstance(facts, Mapping | None) for facts in state.values()
        )
        if not is_valid:
            raise TargetError(
                f"{self._name}.state returned {state!r}; return {{service: {{fact: value}}}}"
            )
        return deepcopy(state)  # a system may reuse the same dictionary and change its values
