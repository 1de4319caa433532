"""What one test did: its trials, faults and repairs as spans on one timeline."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

import msgspec

from straybit.chaos.checkers.availability import time_to_available
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.ledger import fault_began_at
from straybit.chaos.checkers.recovery import check_recoveries
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.trial.repair import Repair
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.journal import records
from straybit.journal.attempts import AttemptSummary
from straybit.journal.data_checks import DataCheck
from straybit.journal.records import SourceExcerpt, SpanKind, TimelineSpan
from straybit.journal.service_lines import ServiceLine
from straybit.journal.storms import StormRecord
from straybit.journal.unsaved import UnsavedData
from straybit.outcome import Outcome
from straybit.report.console.accounts import Account, account_for_repair, account_for_trial
from straybit.report.picture import ends_of
from straybit.report.suite.wording import describe_faults, name_checks, name_services


class ReportedTest(msgspec.Struct, frozen=True, kw_only=True):
    """What the process that ran a test knows about it; see `SuiteTest`.

    `about` has the members of `RunStarted` that describe the cluster.
    `needs_pytest` means that only `repeat` can repeat its trials.
    """

    test: str
    source: SourceExcerpt | None = None
    repeat: str = ""
    needs_pytest: bool = False
    about: dict[str, Any] = {}
    pace: float = 1.0
    earlier_attempts: tuple[str, ...] = ()
    earlier_summaries: tuple[AttemptSummary, ...] = ()
    trials: tuple[records.Trial, ...] = ()
    alarms: tuple[records.Alarm, ...] = ()
    recoveries: tuple[records.Recovery, ...] = ()
    accounts: tuple[Account, ...] = ()
    histories: tuple[TrialHistory, ...] = ()
    spans: tuple[TimelineSpan, ...] = ()
    data: tuple[DataCheck, ...] = ()
    log: tuple[ServiceLine, ...] = ()
    storms: tuple[StormRecord, ...] = ()
    kept_logs: str = ""
    untested: dict[str, str] = {}
    """The services that no test of its target can hit, each with the reason."""
    not_tested: tuple[str, ...] = ()
    """What its module and its target say is not tested."""
    not_applicable: tuple[str, ...] = ()
    unsaved: UnsavedData | None = None
    update_notes: tuple[str, ...] = ()


def records_of(trials: Sequence[Trial]) -> dict[Trial, records.Trial]:
    """Return the record of each trial that has run, even if an exception ended it."""
    return {trial: record for trial in trials if (record := trial.record or trial.unjudged)}


def list_accounts(trials: Trials) -> tuple[Account, ...]:
    """Return the account of each trial that has begun and of each timed repair, in order."""
    timed: list[tuple[float, Account]] = []
    for trial in trials.made:
        if trial.begun:
            record = trial.record or trial.unjudged
            account = account_for_trial(record, trial.history, trial.recovery_limit_s)
            timed.append((trial.history.start, account))
    for repair in trials.repairs:
        if repair.recovery:
            account = account_for_repair(repair.recovery, repair.history)
            timed.append((repair.history.start, account))
    return tuple(account for _, account in sorted(timed, key=lambda pair: pair[0]))


def services_in(trials: Sequence[Trial]) -> set[str]:
    """Return the services that sent, received or detected a corrupted message."""
    services: set[str] = set()
    for record in records_of(trials).values():
        services.update(*map(ends_of, record.receipts))
        services.update(detection.service for detection in record.detections)
    return services


def list_spans(trials: Trials, periods: Sequence[FaultPeriod]) -> list[TimelineSpan]:
    """Return the spans of a test in the order of their beginnings, on the system's clock."""
    spans = []
    for period in periods:
        if period.links:
            continue  # its span begins with its first message
        took_s = None if period.ended is None else period.ended - period.began
        what = period.description.removeprefix("the ")
        spans.append(TimelineSpan(kind=SpanKind.FAULT, what=what, at_s=period.began, took_s=took_s))
    for command in trials.commands:
        took_s = command.ended - command.began
        what = f"in {command.node}"
        spans.append(
            TimelineSpan(kind=SpanKind.COMMAND, what=what, at_s=command.began, took_s=took_s)
        )
    for number, (trial, record) in enumerate(records_of(trials.made).items()):
        during = (
            *_flip_spans(trial, record),
            *_rot_spans(trial, record),
            *_availability_spans(trial.history),
        )
        for span in (*during, *_recovery_spans(trial, record)):
            spans.append(msgspec.structs.replace(span, trial=number))
    faults = [span for span in spans if span.kind is SpanKind.FAULT]
    for repair in trials.repairs:
        spans += _repair_spans(repair, faults)
    return sorted(spans, key=lambda span: span.at_s)


def _flip_spans(trial: Trial, record: records.Trial) -> Iterator[TimelineSpan]:
    """Yield how long the flips were active, and how soon they were detected and did damage."""
    if record.at_s is None:
        return
    span = partial(TimelineSpan, at_s=trial.started_at + record.at_s)
    fault = describe_faults(record.flips)
    yield span(kind=SpanKind.FAULT, what=fault, took_s=record.phases.reverted_s)

    detection = partial(span, kind=SpanKind.DETECTION)
    for by, limit in trial.detection_limits:
        check = by or name_checks(record) or "any check"
        yield detection(what=check, took_s=limit.took_s, budget_s=limit.within_s, asserted=True)
    is_shown = any(limit.took_s is not None for _, limit in trial.detection_limits)
    if record.phases.detected_s is not None and not is_shown:
        budget_s = record.budgets["detected"]
        yield detection(
            what=name_checks(record), took_s=record.phases.detected_s, budget_s=budget_s
        )

    if alarm_limit := trial.alarm_limit:
        alarms = [f"{alarm.name} blamed {alarm.culprit}" for alarm in trial.alarms]
        yield span(
            kind=SpanKind.ALARM,
            what=", ".join(alarms) or "any alarm",
            took_s=None if alarm_limit.took_s is None else alarm_limit.took_s - record.at_s,
            budget_s=alarm_limit.within_s - record.at_s,
            asserted=True,
        )

    if record.believed_s:
        what = f"found in {name_services(record.believed_s)}"
        took_s = max(record.believed_s.values()) - record.at_s
        yield span(kind=SpanKind.DAMAGE, what=what, took_s=took_s)


def _rot_spans(trial: Trial, record: records.Trial) -> Iterator[TimelineSpan]:
    """Yield how soon damaged files were detected, if the test has asked."""
    rots = TrialFindings(trial.history).rots
    if not rots or record.at_s is not None:  # `_flip_spans` shows the limits
        return
    for by, limit in trial.detection_limits:
        yield TimelineSpan(
            kind=SpanKind.DETECTION,
            what=by or name_checks(record) or "any check",
            at_s=rots[0].readable_since,
            took_s=limit.took_s,
            budget_s=limit.within_s,
            asserted=True,
        )


def _availability_spans(history: TrialHistory) -> Iterator[TimelineSpan]:
    if history.available_within_s is None or history.reverted is None:
        return
    yield TimelineSpan(
        kind=SpanKind.AVAILABILITY,
        what="until writes kept succeeding",
        at_s=fault_began_at(history),
        took_s=time_to_available(history, until=history.reverted),
        budget_s=history.available_within_s,
        asserted=True,
    )


def _recovery_spans(trial: Trial, record: records.Trial) -> Iterator[TimelineSpan]:
    """Yield the recovery from each fault of a trial, if it took time or the test asked for it."""
    if record.outcome is Outcome.INVALID or trial.recovering_since is None:
        return
    limit_s = trial.recovery_limit_s
    has_recovered = TrialFindings(trial.history).recovery.at_most_s is not None
    if has_recovered and record.phases.recovered_s is None:
        return  # no probe could time it, and a span without an end would mean "never"
    was_broken = any(probes.problems for probes in trial.history.probes)
    if limit_s is None and not (was_broken and record.phases.recovered_s):
        return
    budget_s = record.budgets["recovered"] if limit_s is None else limit_s
    span = partial(
        TimelineSpan, kind=SpanKind.RECOVERY, budget_s=budget_s, asserted=limit_s is not None
    )
    what = describe_faults(record.flips, record.host_faults)
    history = trial.history
    *earlier, last = check_recoveries(history)
    if not earlier or history.rot or record.phases.recovered_s is None:
        yield span(what=what, at_s=trial.recovering_since, took_s=record.phases.recovered_s)
        return
    has_lasting_faults = len(earlier) < len(history.periods)
    for bounds in [*earlier, last] if has_lasting_faults else earlier:
        fault = bounds.fault.removeprefix("the ") or what
        yield span(what=fault, at_s=bounds.since or 0.0, took_s=bounds.at_most_s)


def _repair_spans(repair: Repair, faults: Sequence[TimelineSpan]) -> Iterator[TimelineSpan]:
    if repair.began is None:
        return
    recovery = repair.recovery
    yield TimelineSpan(
        kind=SpanKind.REPAIR,
        what=recovery.problem if recovery else "",
        at_s=repair.began,
        took_s=None if repair.ended is None else repair.ended - repair.began,
    )
    if recovery is None or repair.history.recovery is None:
        return
    earlier = [fault for fault in faults if fault.at_s <= repair.began]
    latest = max(earlier, key=lambda fault: fault.at_s, default=None)
    yield TimelineSpan(
        kind=SpanKind.RECOVERY,
        what=latest.what if latest else recovery.problem,
        at_s=repair.history.recovery.began,
        took_s=recovery.took_s,
        budget_s=recovery.budget_s,
        asserted=True,
    )


def shift_to_zero(
    spans: Sequence[TimelineSpan], lines: Sequence[ServiceLine], *, default: float
) -> tuple[tuple[TimelineSpan, ...], tuple[ServiceLine, ...]]:
    """Return both with times that count from the first span, or from `default` without one."""
    zero = min((span.at_s for span in spans), default=default)
    shifted_spans = [
        msgspec.structs.replace(
            span,
            at_s=round(span.at_s - zero, 6),
            took_s=_round_duration(span.took_s),
            budget_s=_round_duration(span.budget_s),
        )
        for span in spans
    ]
    shifted_lines = []
    for line in lines:
        at_s = None if line.at_s is None else round(line.at_s - zero, 6)
        shifted_lines.append(msgspec.structs.replace(line, at_s=at_s))
    return tuple(shifted_spans), tuple(shifted_lines)


def _round_duration(seconds: float | None) -> float | None:
    if seconds is None or math.isinf(seconds):
        return None
    return round(max(0.0, seconds), 6)
