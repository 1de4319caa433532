"""The result of a run: computed from its journal alone, and written as result.json."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeVar

import msgspec

from straybit.journal import suite
from straybit.journal.fixes import TriedFix
from straybit.journal.records import (
    SCHEMA,
    Alarm,
    Error,
    Expectation,
    FalseAlarm,
    Interrupted,
    JournalRecord,
    LogLine,
    MergedJob,
    Phase,
    Recovery,
    RestoreStage,
    RunStarted,
    Sample,
    SubRun,
    Suite,
    SuiteTest,
    Table,
    Trial,
    TrialKind,
    Verdict,
)
from straybit.old_files.data_checks import with_amounts
from straybit.old_files.runs import as_judged
from straybit.outcome import Outcome

R = TypeVar("R")

MAX_NAMED_TRIALS = 5
"""Maximum number of invalid trials that an error message lists by id."""


class Series(msgspec.Struct, frozen=True):
    """Requests of one region over time: `total[i]` began in the bin that starts at `at_s[i]`.

    `ok[i]` succeeded.
    """

    at_s: tuple[float, ...]
    ok: tuple[int, ...]
    total: tuple[int, ...]

    @property
    def bins(self) -> list[tuple[float, int, int]]:
        """`(at_s, ok, total)` of each bin in which a request began."""
        return [
            (at, ok, total)
            for at, ok, total in zip(self.at_s, self.ok, self.total, strict=True)
            if total
        ]


class Measurements(msgspec.Struct, frozen=True, kw_only=True):
    """Measurements other than trials; `bin_s` is the width of a bin in seconds."""

    bin_s: float = 0.5
    requests: dict[str, Series] = {}


class Controls(msgspec.Struct, frozen=True, kw_only=True):
    """Counts of control trials: in total, with a detection, and invalid."""

    trials: int = 0
    detected: int = 0
    invalid: int = 0

    @property
    def none_valid(self) -> bool:
        """Whether all control trials were invalid, so that no false alarm could have shown."""
        return 0 < self.trials == self.invalid


class RunResult(msgspec.Struct, frozen=True, kw_only=True):
    """The content of result.json; docs/result.schema.json explains every key."""

    schema: int = SCHEMA
    straybit: str = ""
    run_id: str = ""
    date: str = ""
    command: str = ""
    replay: str = ""
    target: str = ""
    scenario: str = ""
    backend: str = ""
    defences: tuple[str, ...] = ()
    defended: str = ""
    off: tuple[str, ...] = ()
    recovery: str = ""
    seed: int = 0
    servers: dict[str, tuple[int, int]] = {}
    services: tuple[tuple[str, ...], ...] = ()
    budgets: dict[str, float] = {}
    machine: dict[str, str] = {}
    verdict: Verdict = Verdict.NO_VERDICT
    reasons: tuple[str, ...] = ()
    host: str = ""
    expectations: tuple[Expectation, ...] = ()
    outcomes: dict[str, int] = {}
    alarms: tuple[Alarm, ...] = ()
    false_alarms: tuple[FalseAlarm, ...] = ()
    controls: Controls = Controls()
    measurements: Measurements = Measurements()
    timeline: tuple[Phase, ...] = ()
    restore: tuple[RestoreStage, ...] = ()
    recoveries: tuple[Recovery, ...] = ()
    trials: tuple[Trial, ...] = ()
    tables: tuple[Table, ...] = ()
    log: tuple[LogLine, ...] = ()
    not_tested: tuple[str, ...] = ()
    runs: tuple[RunResult, ...] = ()
    cells: tuple[dict[str, str], ...] = ()
    tests: tuple[SuiteTest, ...] = ()
    counts: dict[str, int] = {}
    incomplete: str = ""
    jobs: tuple[MergedJob, ...] = ()
    application: str = ""
    fix: TriedFix | None = None

    @property
    def faults(self) -> tuple[Trial, ...]:
        """The trials that changed a bit.

        Rates are computed from these, without the invalid ones.
        """
        return tuple(trial for trial in self.trials if trial.kind is TrialKind.FAULT)


def fold(
    records: Iterable[JournalRecord],
    *,
    damage: str = "",
    runs: Sequence[tuple[SubRun, RunResult]] = (),
) -> RunResult:
    """Compute the result from these records, given in order.

    `damage` describes a problem with the journal. If it is not empty, the run has no verdict.
    `runs` are the results of the runs inside this one, in the order of its `SubRun` records.
    """
    events = list(records)
    started = next(iter(_select(events, RunStarted)), None)
    if started is not None and _select(events, Suite):
        return _fold_suite(events, started, damage)
    trials = _select(events, Trial)
    false_alarms = _select(events, FalseAlarm)
    controls = _controls(trials, false_alarms)
    expectations = (
        *_select(events, Expectation),
        *(_expect_verdict(sub_run, result) for sub_run, result in runs),
        *_expect_no_false_alarm(controls, false_alarms),
    )
    if all(expectation.met for expectation in expectations):
        expectations = (*expectations, *_expect_nothing_dangerous(trials, expectations))
    reasons = tuple(_reasons(events, controls, damage))
    # The reasons of an inner run count even if it failed as expected.
    for sub_run, inner_result in runs:
        reasons += tuple(f"{sub_run.folder}: {reason}" for reason in inner_result.reasons)
    if not (reasons or expectations or trials):
        reasons = ("nothing was tested: there is no trial and no expectation",)
    counts = Counter(trial.outcome for trial in trials if trial.kind is TrialKind.FAULT)
    host_errors = [error.what for error in _select(events, Error) if error.host]
    host_reasons = [*host_errors, *(trial.why for trial in trials if trial.host)]
    proven = not (damage or host_errors or counts[Outcome.INVALID] or controls.none_valid)
    result = RunResult(
        verdict=decide(expectations, reasons, proven=proven),
        reasons=reasons,
        host=host_reasons[0] if host_reasons else "",
        expectations=expectations,
        outcomes={outcome.value: counts[outcome] for outcome in Outcome},
        alarms=_select(events, Alarm),
        false_alarms=false_alarms,
        controls=controls,
        measurements=_measurements(_select(events, Sample), started),
        timeline=_select(events, Phase),
        restore=_select(events, RestoreStage),
        recoveries=_select(events, Recovery),
        trials=trials,
        tables=_select(events, Table),
        log=_select(events, LogLine),
        runs=tuple(result for _, result in runs),
    )
    if started is None:
        return result
    return as_judged(_with_head(result, started), started, damage)


def _fold_suite(events: Sequence[JournalRecord], started: RunStarted, damage: str) -> RunResult:
    """Return the result of a pytest run. Its tests decide the verdict, and its trials do not."""
    started = suite.with_conditions(started, events)
    tests = tuple(map(with_amounts, suite.list_tests(events)))
    trials = suite.title_trials(_select(events, Trial), tests, started)
    incomplete = suite.why_incomplete(events, tests, damage)
    expectations = tuple(suite.expectations_of(tests))
    reasons = [incomplete] if incomplete else []
    reasons += [f"{test.id}: {test.reason}" for test in tests if test.status == suite.ERROR]
    if not (reasons or expectations):
        reasons.append("nothing was tested: every test that uses straybit was skipped")
    outcomes = Counter(trial.outcome for trial in trials if trial.kind is TrialKind.FAULT)
    result = RunResult(
        verdict=decide(expectations, reasons, proven=not damage),
        reasons=tuple(reasons),
        expectations=expectations,
        outcomes={outcome.value: outcomes[outcome] for outcome in Outcome},
        alarms=_select(events, Alarm),
        controls=_controls(trials, ()),
        recoveries=_select(events, Recovery),
        trials=trials,
        tests=tests,
        counts=suite.count_results(tests),
        incomplete=incomplete,
        fix=suite.find_tried_fix(events),
    )
    return _with_head(result, started)


def decide(
    expectations: Sequence[Expectation], reasons: Sequence[str], *, proven: bool = True
) -> Verdict:
    """Return the verdict: an expectation that was not met outweighs a reason for having no verdict.

    `proven` is False if the expectations prove nothing:
    the journal is damaged, the machine was at fault,
    or a trial is INVALID.
    """
    if not proven:
        return Verdict.NO_VERDICT
    if not all(expectation.met for expectation in expectations):
        return Verdict.NOT_MET
    return Verdict.NO_VERDICT if reasons else Verdict.MET


def exit_code(verdict: Verdict) -> int:
    """Return 0 if every expectation was met, 1 if one was not, and 2 without a verdict."""
    return {Verdict.MET: 0, Verdict.NOT_MET: 1, Verdict.NO_VERDICT: 2}[verdict]


def _select(records: Iterable[object], kind: type[R]) -> tuple[R, ...]:
    return tuple(record for record in records if isinstance(record, kind))


def _reasons(records: Sequence[JournalRecord], controls: Controls, damage: str) -> Iterator[str]:
    """Yield the reasons for having no verdict, most important first."""
    if damage:
        yield damage
    yield from (error.what for error in _select(records, Error))
    if _select(records, Interrupted):
        yield "the run was interrupted"
    faults = [trial for trial in _select(records, Trial) if trial.kind is TrialKind.FAULT]
    if invalid := [trial for trial in faults if trial.outcome is Outcome.INVALID]:
        yield _describe_invalid(invalid)
    if controls.none_valid:
        yield "no control trial has a verdict, so a false alarm would not have shown"


def _describe_invalid(trials: Sequence[Trial]) -> str:
    ids = [trial.id for trial in trials[:MAX_NAMED_TRIALS]]
    if len(trials) > MAX_NAMED_TRIALS:
        ids.append("...")
    noun = "trial" if len(trials) == 1 else "trials"
    why = next((f": {trial.why}" for trial in trials if trial.why), "")
    return f"{len(trials)} {noun} without a verdict ({', '.join(ids)}){why}"


_VERDICT_WORDS = {
    Verdict.MET: "passes",
    Verdict.NOT_MET: "fails",
    Verdict.NO_VERDICT: "has no verdict",
}


def _expect_verdict(sub_run: SubRun, result: RunResult) -> Expectation:
    """Return the expectation about an inner run's verdict.

    If the inner run has no verdict, the expectation counts as met.
    `fold` then passes the inner run's reasons on to the outer run.
    """
    is_as_expected = result.verdict is sub_run.expect
    return Expectation(
        text=f"{sub_run.folder} {_VERDICT_WORDS[sub_run.expect]}",
        met=is_as_expected or result.verdict is Verdict.NO_VERDICT,
        detail="" if is_as_expected else f"it {_VERDICT_WORDS[result.verdict]}",
    )


def _controls(trials: Sequence[Trial], false_alarms: Sequence[FalseAlarm]) -> Controls:
    controls = [trial for trial in trials if trial.kind is TrialKind.CONTROL]
    with_false_alarm = {alarm.trial for alarm in false_alarms}
    return Controls(
        trials=len(controls),
        detected=sum(1 for trial in controls if trial.detected_by or trial.id in with_false_alarm),
        invalid=sum(1 for trial in controls if trial.outcome is Outcome.INVALID),
    )


def _expect_no_false_alarm(
    controls: Controls, false_alarms: Sequence[FalseAlarm]
) -> Iterator[Expectation]:
    """Yield the expectation that there is no false alarm, unless nothing could have shown one."""
    count = max(len(false_alarms), controls.detected)
    valid = controls.trials - controls.invalid
    if valid or count:
        noun = "trial" if valid == 1 else "trials"
        detail = f"{count} in {valid} control {noun}"
        yield Expectation(text="no false alarm", met=count == 0, detail=detail)


def _expect_nothing_dangerous(
    trials: Sequence[Trial], expectations: Sequence[Expectation]
) -> Iterator[Expectation]:
    """Yield a failed expectation if a trial had an unexpected dangerous outcome."""
    named = {id_ for expectation in expectations for id_ in expectation.about}
    if surprises := [trial for trial in trials if trial.is_surprise and trial.id not in named]:
        worst = min(surprises, key=lambda trial: trial.outcome.rank)
        detail = f"{worst.id} ended {worst.outcome.label}: {worst.why}"
        yield Expectation(
            text="no trial has an unexpected dangerous outcome", met=False, detail=detail
        )


def _measurements(samples: Sequence[Sample], started: RunStarted | None) -> Measurements:
    regions: dict[str, list[tuple[float, int, int]]] = {}
    for sample in sorted(samples, key=lambda sample: (sample.region, sample.at_s)):
        regions.setdefault(sample.region, []).append((sample.at_s, sample.ok, sample.total))
    requests = {region: Series(*zip(*bins, strict=True)) for region, bins in regions.items()}
    return Measurements(bin_s=started.bin_s if started else Measurements().bin_s, requests=requests)


def _with_head(result: RunResult, started: RunStarted) -> RunResult:
    """Return the result with the facts from the run's first record."""
    head = msgspec.structs.asdict(started)
    del head["bin_s"]  # it belongs to the measurements
    return msgspec.structs.replace(result, **head)
