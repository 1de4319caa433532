"""A wrapper that turns any error in a user's `System` into one line that names the method."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from copy import deepcopy
from dataclasses import replace
from functools import partial
from typing import Any, Self, TypeVar
from weakref import WeakSet

from typing_extensions import override

from straybit.causes.records import Advice, Defect
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.gaps import Gap
from straybit.chaos.history.hindrances import Hindrance
from straybit.chaos.history.problems import Problem, reported, sentences
from straybit.chaos.history.records import STEADY_PROBE, TrialHistory, WriteTrace
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem, PendingUpdate
from straybit.chaos.trial.forwarding import require_forwarded
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.chaos.workload.recorder import Recorder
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
    """Call a method of a user's system in a thread with a time limit, and return its result.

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
    """Default versions of a trial's optional hooks, for a user's system that defines none."""

    probe_advice = "The system's steady() must notice the fault."

    def __init__(self, system: System) -> None:
        self.backend = system.backend


class Guard(InstrumentedSystem):
    """A wrapper that puts time limits on calls to a user's `System`, and validates the results.

    It serves one trial at a time,
    because the system's `notices` returns each error report only once.
    It must override every member of the interface, or else it raises TypeError.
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
        self.call_within_s = system.call_within_s
        self.trial_budgets = system.trial_budgets
        self.found_as = system.found_as
        self.first_probe_s = system.first_probe_s
        self.is_own = False
        self.slow_motion = 1  # only the model of S3 has any other

        instruments = system if isinstance(system, InstrumentedSystem) else _Plain(system)
        self.probe_advice = instruments.probe_advice
        self.accepted_gaps = instruments.accepted_gaps
        self.tainted_baseline = instruments.tainted_baseline
        self.has_tests_own_probe = instruments.has_tests_own_probe
        self.checksum = instruments.checksum
        self.probe_log = instruments.probe_log
        self.uploads = None  # these two belong to one trial
        self.changes_uploads = False

        self._instruments = instruments
        self._system = system
        self._name = type(system).__name__
        self._exits_before_trial: int | None = None  # set when the trial begins
        require_forwarded(self, InstrumentedSystem)

    @property
    def trials(self) -> Any:  # type: ignore[override]  # noqa: ANN401 - as in Managed
        """The object that creates and tracks the current test's trials on this system."""
        return self._system.trials

    @override
    def trial(self, *flips: Flip, title: str = "", aftershock: bool = False) -> Any:
        return self._system.trial(*flips, title=title, aftershock=aftershock)

    @override
    def apart(self) -> Self:
        """Return this same wrapper when a new trial asks for its own view of a user's system.

        Separate views are not needed, since such a system runs only one trial at a time.
        """
        return self

    @override
    def with_checksum(self, checksum: str) -> System:
        """Ignore the choice of a checksum for S3 uploads, and return this same system wrapper.

        The wrapper sends no S3 uploads.
        """
        return self

    @override
    def close(self) -> None:
        self._call("close", self._system.close)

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

    @override
    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        doubts = list(self.backend.doubts())
        doubts += self._call_for_list("prepare", str, lambda: self._system.prepare(flips))
        self.application_replicas = self._system.application_replicas  # may depend on the flips
        return doubts

    @override
    def add_flips(self, flips: Sequence[Flip]) -> None:
        self._instruments.add_flips(flips)
        self.application_replicas = self._system.application_replicas

    @override
    def announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        self._instruments.announce_limits(flips, aftershock=aftershock)

    @override
    def steady(self) -> Iterable[str]:
        return list(sentences(self._ask_steady()))

    def _ask_steady(self) -> Iterable[Problem]:
        return self._unless_crashed(
            lambda: reported(self._call_for_list("steady", str, self._system.steady)),
            self._find_exits(),
        )

    @override
    def health_probes(self, *, is_disrupted: bool, since: float = 0.0) -> Sequence[HealthProbe]:
        if isinstance(self._instruments, _Plain):
            return [HealthProbe(STEADY_PROBE, self._ask_steady)]
        probes = self._instruments.health_probes(is_disrupted=is_disrupted, since=since)
        return [replace(probe, run=partial(self._run_probe, probe)) for probe in probes]

    def _run_probe(self, probe: HealthProbe) -> Iterable[Problem]:
        return self._unless_crashed(
            lambda: self._call_for_list("steady", Problem, probe.run), self._find_exits()
        )

    @override
    def is_tampered_with(self) -> bool:
        return self._instruments.is_tampered_with()

    @override
    def has_unsent_traffic(self) -> bool:
        """Return whether straybit must go on sending S3 uploads, to cover every planned kind."""
        return InstrumentedSystem.has_unsent_traffic(self)

    @override
    def look_for(self, paths: Iterable[str], recorder: Recorder) -> None:
        self._instruments.look_for(paths, recorder)

    @override
    def read_rotten_objects(self, recorder: Recorder) -> Iterable[str]:
        return self._instruments.read_rotten_objects(recorder)

    @override
    def watch_own_data(self) -> Sequence[DataWatch]:
        return self._instruments.watch_own_data()

    @override
    def watch_update(self) -> UpdateWatch | None:
        return self._instruments.watch_update()

    @override
    def find_dead(self, since: float) -> Sequence[str]:
        return self._instruments.find_dead(since)

    @override
    def find_hindrances(self, node: str, since: float) -> Sequence[Hindrance]:
        return self._instruments.find_hindrances(node, since)

    @override
    def quote_log(self, node: str) -> str:
        return self._instruments.quote_log(node)

    @override
    def quote_logs_since(self, dependent: str, since: float) -> str:
        return self._instruments.quote_logs_since(dependent, since)

    @override
    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        return self._instruments.describe_reaction(check, receipt)

    @override
    def describe_reaction_to_rot(self, check: str | None, receipt: RotReceipt) -> str:
        return self._instruments.describe_reaction_to_rot(check, receipt)

    @override
    def suggest_checks(self, history: TrialHistory) -> Sequence[str]:
        return self._instruments.suggest_checks(history)

    @override
    def trace_writes(self, history: TrialHistory) -> WriteTrace:
        return self._instruments.trace_writes(history)

    @override
    def explain_risks(self, history: TrialHistory, risks: Sequence[Risk]) -> Iterable[Advice]:
        return self._instruments.explain_risks(history, risks)

    @override
    def find_update(self) -> PendingUpdate:
        return self._instruments.find_update()

    @override
    def describe_pending_update(self) -> str:
        return self._instruments.describe_pending_update()

    @override
    def find_defects(self) -> Sequence[Defect]:
        return self._instruments.find_defects()

    @override
    def find_gaps(self) -> Sequence[Gap]:
        return self._instruments.find_gaps()

    @override
    def missing_logs(self, nodes: Collection[str], check: str | None = None) -> Sequence[str]:
        return self._instruments.missing_logs(nodes, check)

    @override
    def limits_reached(self, since: float) -> Sequence[str]:
        return self._instruments.limits_reached(since)

    @override
    def note_disturbance(self) -> None:
        self._instruments.note_disturbance()

    @override
    def remember_damage(self) -> None:
        self._instruments.remember_damage()

    @override
    def alarms(self) -> Iterable[tuple[str, str]]:
        return self._system.alarms()

    @override
    def why_blind(self, check: str) -> str:
        return self._system.why_blind(check)

    @override
    def is_beyond_recovery(self) -> bool:
        return self._system.is_beyond_recovery()

    @override
    def replay_command(self, flips: Sequence[Flip], budgets: Mapping[str, float]) -> str:
        return self._system.replay_command(flips, budgets)

    def why_no_alarm(self) -> str:
        """Raise UnsupportedError for `expect_alarm`: only straybit's model of S3 raises alarms."""
        raise UnsupportedError(
            "only the model of S3 has alarms; use expect_detected(by=NAME) for your own checks"
        )

    @override
    def drive(self, link: str) -> Iterable[Answer]:
        drive_link = partial(self._system.drive, link)
        return self._unless_crashed(lambda: self._call_for_list("drive", Answer, drive_link), ())

    @override
    def reread(self) -> Iterable[Answer]:
        return self._unless_crashed(
            lambda: self._call_for_list("reread", Answer, self._system.reread), ()
        )

    @override
    def notices(self) -> Iterable[Notice]:
        notices = self._call_for_list("notices", Notice, self._system.notices)
        now = self.backend.clock.now()
        for notice in notices:
            if notice.at > now:
                raise TargetError(
                    f"{self._name}.notices: {notice} is in the future; "
                    "take `at` from backend.clock.now()"
                )
        return notices

    @override
    def golden(self) -> State:
        return self._call_for_state(self._system.golden)

    @override
    def state(self) -> State:
        return self._unless_crashed(lambda: self._call_for_state(self._system.state), {})

    @override
    def sampling_in_background(self, keep: Callable[[State], None]) -> AbstractContextManager[None]:
        return self._system.sampling_in_background(keep)

    @override
    def felt(self, receipt: Receipt) -> float | None:
        return self._call("felt", lambda: self._system.felt(receipt))

    @override
    def came(self, link: str) -> str:
        return self._call("came", lambda: self._system.came(link))

    @override
    def lost(self) -> Iterable[str]:
        return self._call_for_list("lost", str, self._system.lost)

    @override
    def go_on(self) -> Iterator[Step]:
        return self._call_for_steps("go_on", self._system.go_on)

    @override
    def aftershock(self) -> Iterator[Step]:
        return self._call_for_steps("aftershock", self._system.aftershock)

    def _call(self, method: str, call: Callable[[], T]) -> T:
        return call_guarded(self._name, method, call, self._system.call_within_s)

    def _find_exits(self) -> Iterator[Problem]:
        """Yield each service that has exited by itself since the trial began."""
        for exit in self.backend.exits()[self._exits_before_trial :]:
            yield Problem.down(exit.service, "has exited")

    def _unless_crashed(self, call: Callable[[], T], fallback: T) -> T:
        """Call into the user's system; return `fallback` if that raises due to a service's crash.

        The user's client code can rarely handle a crashed service.
        The crash is a result of the trial, and must not be reported as a bug in the user's code.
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
        return any(self._find_exits())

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
