"""Judge one round of a storm from its history. This module does no I/O."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping

import msgspec

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.hindrances import blame_seal
from straybit.chaos.checkers.recovery import RecoveryBounds, check_recoveries
from straybit.chaos.checkers.table import describe_harm, why_unconfirmed, why_untimed
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.checkers.validity import blame_host, host_problems, why_invalid
from straybit.chaos.history.operations import Status, TrialStage
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.journal.storms import RoundFault, RoundRecovery, RoundVerdict, StormRound


def judge_round(
    begun: StormRound, findings: TrialFindings, *, kinds: Mapping[str, str], zero: float
) -> StormRound:
    """Return the record of a storm round with its verdict, faults and recovery filled in.

    `kinds` maps the name of each fault to its kind.
    """
    history = findings.history
    verdict, reason = _decide(findings)
    statuses = _count_operations(history)
    recovery = None
    if history.faults and findings.recovery.at_most_s is not None and not _why_untimed(history):
        bounds = final_recovery(findings)
        recovery = RoundRecovery(
            kind=kinds[_last_fault(history).name],
            at_s=round((bounds.since or zero) - zero, 3),
            at_least_s=bounds.at_least_s,
            at_most_s=bounds.at_most_s or 0.0,
        )
    return msgspec.structs.replace(
        begun,
        verdict=verdict,
        reason=reason,
        faults=tuple(_record_fault(period, kinds[period.name], zero) for period in history.faults),
        recovery=recovery,
        why_untimed=_why_untimed(history),
        succeeded=statuses[Status.OK] + statuses[Status.UNMET],
        failed=statuses[Status.REFUSED] + statuses[Status.UNKNOWN],
    )


def find_gaps(findings: TrialFindings) -> dict[str, str]:
    """Return what the workloads did not check in a storm round, with the reason for each."""
    gaps: dict[str, str] = {}
    for data in findings.data:
        gaps |= data.find_gaps()
    return gaps


def _decide(findings: TrialFindings) -> tuple[RoundVerdict, str]:
    """Return the verdict on a storm round, and the reason for it.

    Harm counts even if one of the faults has no receipt, since the next round would hide that harm.
    """
    history = findings.history
    if cause := "; ".join(host_problems(history)) or blame_seal(findings) or blame_host(findings):
        return RoundVerdict.UNPROVEN, cause
    if harm := _describe_harm(findings):
        return RoundVerdict.FAILED, "\n".join(dict.fromkeys([*harm, *history.effects]))
    verdict, reason = recovery_verdict(findings, findings.recovery_limit_s)
    if verdict is not RoundVerdict.FAILED and (doubt := why_invalid(findings)):
        return RoundVerdict.UNPROVEN, doubt
    if verdict is RoundVerdict.PASSED and not findings.data and _why_untimed(history):
        return RoundVerdict.UNPROVEN, f"{_why_untimed(history)}, and no data was checked"
    return verdict, reason


def _why_untimed(history: TrialHistory) -> str:
    """Return why the recovery time of a storm round cannot be measured, or an empty string.

    It only counts as measured if probes noticed the outage of each node.
    A storm can be that strict, because it has other rounds to measure.
    """
    return why_untimed(history) or why_unconfirmed(history)


def _describe_harm(findings: TrialFindings) -> list[str]:
    lines = list(describe_harm(findings))
    if findings.has_lost_writes:
        lines += findings.data_problems
    elif findings.stays_broken or findings.hung:
        lines.append(f"did not recover: {findings.describe_problems()}")
    elif not findings.rots:
        lines += _unreadable_nodes(findings)
    lines += [line for data in findings.data for line in data.late]
    return lines


def _unreadable_nodes(findings: TrialFindings) -> Iterator[str]:
    """Yield a line for each node whose data could not be read at the end of a storm round.

    Such a node has had the whole recovery budget, and later rounds could not check its data.
    """
    for data in findings.data:
        for problem in data.find_unreadable():
            yield f"did not recover: {problem}"


def recovery_verdict(findings: TrialFindings, limit_s: float) -> tuple[RoundVerdict, str]:
    """Return the verdict on whether a storm round without harm recovered in time, and why."""
    if findings.recovery.at_most_s is None:  # a node has refused a damaged file
        return RoundVerdict.UNPROVEN, findings.describe_problems()
    verdict = judge_recovery(findings, limit_s, final=final_recovery(findings))
    if verdict.timing is Timing.MISSED:
        return RoundVerdict.FAILED, verdict.message
    if verdict.excuse or (verdict.is_doubt and findings.history.faults):
        return RoundVerdict.UNPROVEN, verdict.message
    return RoundVerdict.PASSED, ""


def final_recovery(findings: TrialFindings) -> RecoveryBounds:
    """Return the lower and upper bounds on how long the system took to recover in a storm round.

    The time counts from the end of the round's last fault, since no recovery is due before then.
    """
    history = findings.history
    if history.rot or not history.faults:
        return findings.recovery
    ended = _last_fault(history).ended
    recoveries = check_recoveries(history)
    return next((bounds for bounds in recoveries if bounds.since == ended), recoveries[-1])


def _last_fault(history: TrialHistory) -> FaultPeriod:
    return max(history.faults, key=lambda period: period.ended or 0.0)


def _record_fault(period: FaultPeriod, kind: str, zero: float) -> RoundFault:
    return RoundFault(
        kind=kind,
        name=period.name,
        nodes=period.services,
        at_s=round(period.began - zero, 3),
        took_s=round((period.ended or period.began) - period.began, 3),
        has_receipt=bool(period.receipts),
    )


def _count_operations(history: TrialHistory) -> Counter[Status]:
    """Count the workload's requests in a storm round by how they ended.

    A request may be in the logs of two rounds. It counts for the one in which it ended.
    """
    statuses: Counter[Status] = Counter()
    layouts = {(layout.model.origin, layout.name): layout for layout in history.workloads}
    for operation in history.log:
        if operation.origin.is_workload and operation.stage is TrialStage.FAULT:
            layout = layouts[operation.origin, operation.store]
            if layout.first_event < operation.completed < (layout.owed_until or math.inf):
                statuses[operation.status] += len(operation.messages) or 1
    return statuses
