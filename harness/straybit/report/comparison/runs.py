"""Read the verdicts and the recovery times of a pytest run from its folder.

The journal says which recoveries were timed, and has their upper bounds.
The histories add lower bounds and the machine's load. They are read one at a time.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excusable_slowdown
from straybit.chaos.checkers.recovery import RecoveryBounds, check_recoveries
from straybit.chaos.history.file import HISTORIES, read_histories
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.storm.coverage import coverage_by_kind
from straybit.chaos.storm.verdicts import final_recovery
from straybit.journal import records, suite
from straybit.journal.file import JOURNAL, JournalDamaged, JournalRefused, read_journal
from straybit.journal.storms import RoundRecovery, StormRecord, StormRound
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.comparison.timing import RecoveryTime
from straybit.report.suite.wording import describe_faults
from straybit.report.write import REPORTS

REPAIR = "expect_recovery"


@dataclass(frozen=True)
class Measurement:
    """The time of one recovery, or a storm's times for one kind of fault; none if untimed.

    Unlike `name`, `kind` leaves out the nodes, since another one may lead in the next run.
    """

    kind: str
    name: str
    times: tuple[RecoveryTime, ...] = ()
    is_storm: bool = False


@dataclass(frozen=True)
class MeasuredTest:
    """A test with its recoveries, and the dangerous outcomes of its trials."""

    record: records.SuiteTest
    measurements: Sequence[Measurement] = ()
    dangers: Counter[Outcome] = field(default_factory=Counter)


@dataclass(frozen=True)
class PytestRun:
    """A run. `incomplete` says why it ended early."""

    head: records.RunStarted
    tests: Sequence[MeasuredTest]
    incomplete: str = ""


def find_run(path: Path) -> Path | None:
    """Return the folder of the pytest run that a path names, or None if it names something else."""
    # A file of another name may be a copy from another run than the journal beside it.
    is_report = path.name in (*REPORTS, JOURNAL, HISTORIES) and path.is_file()
    folder = path.parent if is_report else path
    if (path / "map.json").exists() or not (folder / JOURNAL).is_file():
        return None
    try:
        head = next(read_journal(folder / JOURNAL))
    except (JournalDamaged, JournalRefused):
        return folder  # `read_run` says what is wrong
    is_pytest = isinstance(head, records.RunStarted) and head.scenario == "pytest"
    return folder if is_pytest else None


def read_run(folder: Path) -> PytestRun:
    """Read a run. Raises OSError, and ValueError if it is cut off, damaged or too old."""
    try:
        events = list(read_journal(folder / JOURNAL))
    except JournalDamaged as error:
        raise ValueError(
            f"the run in {folder} is cut off or damaged, so it cannot be compared: {error}"
        ) from None
    except JournalRefused as error:
        raise ValueError(f"the run in {folder} cannot be read: {error}") from None
    head = events[0]
    assert isinstance(head, records.RunStarted), "read_journal checks the first line"
    if not any(isinstance(event, records.Suite) for event in events):
        raise ValueError(
            f"the run in {folder} has no list of tests, since straybit {head.straybit} wrote it; "
            "run pytest again"
        )

    tests = suite.list_tests(events)
    histories = _Histories(folder / HISTORIES, tests)
    measured = {(one.record.id, one.record.number): one for one in _measure(events, histories)}
    return PytestRun(
        head=suite.with_conditions(head, events),
        tests=[measured.get((test.id, test.number), MeasuredTest(test)) for test in tests],
        incomplete=suite.why_incomplete(events, tests, ""),
    )


class _Histories:
    """The times in a file of histories.

    A history does not name its test, so it is found by its title, faults and upper bound.
    Those that agree in all three are in the order of the journal.
    """

    def __init__(self, path: Path, tests: Sequence[records.SuiteTest]) -> None:
        self._times: dict[object, deque[list[tuple[str, RecoveryTime]]]] = defaultdict(deque)
        self._rounds: dict[RoundRecovery, RecoveryTime] = {}
        rounds_by_id = defaultdict(list)
        for test in tests:
            for round_ in _rounds_of(test):
                rounds_by_id[round_.trial].append(round_)
        for history in read_histories(path) if path.exists() else ():
            rounds = [one for one in rounds_by_id[history.id] if _is_round(history.title, one)]
            for round_ in rounds:
                self._add_round(round_, history)
            if not rounds and history.recovery is not None:
                self._add_trial(history)

    def _add_round(self, round_: StormRound, history: TrialHistory) -> None:
        """If two storms of a run have the same round, assume the heavier load for both."""
        if round_.recovery:
            time = _with_load(round_.recovery, history)
            known = self._rounds.get(round_.recovery, time)
            self._rounds[round_.recovery] = min(time, known, key=lambda one: one.proven_s)

    def _add_trial(self, history: TrialHistory) -> None:
        slowest = TrialFindings(history).recovery
        if slowest.at_most_s is None:
            return
        times = [("", _with_load(slowest, history))]
        parts = check_recoveries(history)
        if len(parts) > 1:
            times += [(part.fault or "the block", _with_load(part, history)) for part in parts]
        faults = () if history.is_repair else (*history.flips, *history.host_faults)
        self._times[history.title, faults, slowest.at_most_s].append(times)

    def take(
        self, title: str, faults: tuple[str, ...], at_most_s: float
    ) -> list[tuple[str, RecoveryTime]]:
        """Return a trial's slowest recovery, and if it had several, each with what it followed."""
        matches = self._times[title, faults, at_most_s]
        return matches.popleft() if matches else [("", RecoveryTime(at_most_s=at_most_s))]

    def time_of(self, recovery: RoundRecovery) -> RecoveryTime:
        """Return a round's time. Without its history, the load is unknown and proves no delay."""
        return self._rounds.get(recovery, RecoveryTime(at_most_s=recovery.at_most_s))


def _with_load(bounds: RecoveryBounds | RoundRecovery, history: TrialHistory) -> RecoveryTime:
    assert bounds.at_most_s is not None
    # A round's own times count from the start of its storm.
    timed = bounds if isinstance(bounds, RecoveryBounds) else final_recovery(TrialFindings(history))
    took_s = bounds.at_least_s or bounds.at_most_s
    slowdown = excusable_slowdown(history, took_s, since=timed.broken_since)
    return RecoveryTime(
        at_least_s=bounds.at_least_s,
        at_most_s=bounds.at_most_s,
        slowdown=round(slowdown.factor, 6),
        stall_s=slowdown.stall_s,
    )


def _rounds_of(test: records.SuiteTest) -> list[StormRound]:
    return [round_ for storm in test.storms for round_ in storm.rounds]


def _is_round(title: str, round_: StormRound) -> bool:
    return title.endswith(f"round {round_.number}: {round_.plan}")


def _measure(
    events: Sequence[records.JournalRecord], histories: _Histories
) -> Iterator[MeasuredTest]:
    """Yield the finished tests. In the journal, each follows its trials and repairs."""
    trials: list[records.Trial] = []
    repairs: list[records.Recovery] = []
    for event in events:
        match event:
            case records.Trial():
                trials.append(event)
            case records.Recovery():
                repairs.append(event)
            case records.SuiteTest():
                yield _measure_test(event, histories, trials=trials, repairs=repairs)
                trials, repairs = [], []


def _measure_test(
    test: records.SuiteTest,
    histories: _Histories,
    *,
    trials: Sequence[records.Trial],
    repairs: Sequence[records.Recovery],
) -> MeasuredTest:
    measurements: list[Measurement] = []
    rounds = _rounds_of(test)
    for trial in trials:
        if not any(_is_round(trial.title, round_) for round_ in rounds):
            measurements += _measure_trial(trial, histories, test_id=test.id)
    for repair in repairs:
        times = [] if repair.took_s is None else histories.take(repair.test, (), repair.took_s)
        measurements.append(Measurement(REPAIR, REPAIR, tuple(time for _, time in times[:1])))
    for number, storm in enumerate(test.storms, 1):
        name = "storm" if number == 1 else f"storm {number}"
        measurements += _measure_storm(storm, histories, name=name)
    dangers = Counter(trial.outcome for trial in trials if trial.outcome in DANGEROUS)
    return MeasuredTest(test, measurements, dangers)


def _measure_trial(
    trial: records.Trial, histories: _Histories, *, test_id: str
) -> Iterator[Measurement]:
    name = trial.title or describe_faults(trial.flips, trial.host_faults) or "trial"
    # Stored runs have a fault's class only as the beginning of its name.
    kind = " ".join(sorted({fault.partition("(")[0] for fault in trial.host_faults}))
    at_most_s = trial.phases.recovered_s
    if at_most_s is None or trial.outcome is Outcome.INVALID:
        yield Measurement(kind, name)
        return
    faults = (*trial.flips, *trial.host_faults)
    (_, slowest), *parts = histories.take(trial.title or test_id, faults, at_most_s)
    yield Measurement(kind, name, (slowest,))
    for fault, time in parts:
        yield Measurement(f"part of {kind}", f"{name}, after {fault}", (time,))


def _measure_storm(
    storm: StormRecord, histories: _Histories, *, name: str
) -> Iterator[Measurement]:
    for kind, coverage in coverage_by_kind(storm).items():
        times = tuple(map(histories.time_of, coverage.recoveries))
        yield Measurement(f"{name}: {kind}", f"{name}: {kind}", times, is_storm=True)
