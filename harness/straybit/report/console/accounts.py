"""Reduce a trial or a timed repair to what the terminal says about it. No I/O."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

import msgspec

from straybit.chaos.checkers.culprits import DATA_RISKS, stores_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.risks import find_risks
from straybit.chaos.checkers.table import why_unconfirmed
from straybit.chaos.history.records import TrialHistory
from straybit.journal import records
from straybit.outcome import Outcome
from straybit.quoting.phrases import join_phrases
from straybit.report.console.harm import after_faults, summarize_harm
from straybit.report.facts import seconds
from straybit.report.suite.wording import name_faults


class Account(msgspec.Struct, frozen=True, kw_only=True):
    """One trial or repair. Without a `sentence`, there is only its recovery to tell.

    `limit_s` is the time that the test has asserted for the recovery.
    `recovery` has a few words for a table, if the system did not recover or was not timed.
    `notes` qualify the sentence, and `evidence` supports it.
    Among several stores, `harmed_stores` have lost or wrong data, and `broken_stores` other harm.
    """

    faults: str
    kinds: tuple[str, ...] = ()
    sentence: str = ""
    is_repair: bool = False
    has_verdict: bool = True
    risks: tuple[Risk, ...] = ()
    has_unread_data: bool = False
    recovered_s: float | None = None
    limit_s: float | None = None
    recovery: str = ""
    notes: tuple[str, ...] = ()
    evidence: tuple[str, ...] = ()
    harmed_stores: tuple[str, ...] = ()
    broken_stores: tuple[str, ...] = ()


def account_for_trial(
    record: records.Trial | None, history: TrialHistory, limit_s: float | None
) -> Account:
    """Return the account of a trial."""
    account = _with_faults(history)
    if record is not None and record.outcome is Outcome.INVALID:
        reason = record.why.partition("\n")[0]
        return account(sentence=f"No verdict: {reason}", has_verdict=False)
    if record is None or history.ended is None:
        return account(sentence="No verdict: a trial ended early", has_verdict=False)
    findings = TrialFindings(history)
    risks = find_risks(findings, limit_s)
    headline = record.why.partition("\n")[0]  # the failure has the rest
    notes = [headline if risks else "", *(rot.refusal for rot in findings.rots)]
    notes += [why_unconfirmed(history), *history.left_out]
    evidence = [f"the damage was in {rot.receipt}" for rot in history.rot if not rot.is_control]
    return account(
        sentence=summarize_harm(findings, risks) if risks else _describe(record, findings),
        risks=tuple(risks),
        has_unread_data=any(data.unread for data in findings.data),
        recovered_s=record.phases.recovered_s,
        limit_s=limit_s,
        recovery=_name_recovery(record.phases.recovered_s, findings),
        notes=(*filter(None, notes), *_notable_effects(history)),
        evidence=tuple(evidence),
        harmed_stores=tuple(stores_behind(findings, DATA_RISKS.intersection(risks))),
        broken_stores=tuple(stores_behind(findings, set(risks) - DATA_RISKS)),
    )


def account_for_repair(recovery: records.Recovery, history: TrialHistory) -> Account:
    """Return the account of a `cluster.expect_recovery`."""
    account = _with_faults(history)
    findings = TrialFindings(history)
    broken = stores_behind(findings, [Risk.NO_RECOVERY]) if recovery.took_s is None else []
    fate = "did not recover" if recovery.took_s is None else "worked again"
    risks = {risk for data in findings.data for risk in data.find_risks()}
    sentence = f"After the test's repair, {join_phrases(broken) or 'the cluster'} {fate}"
    if risks:
        sentence = summarize_harm(findings, find_risks(findings, recovery.budget_s))
    if recovery.took_s is not None and not recovery.is_in_time:
        risks.add(Risk.LATE_RECOVERY)
    return account(
        sentence=sentence,
        is_repair=True,
        risks=tuple(sorted(risks)),
        has_unread_data=any(data.unread for data in findings.data),
        recovered_s=recovery.took_s,
        limit_s=recovery.budget_s,
        recovery="incomplete" if recovery.took_s is None else "",
        notes=tuple(filter(None, [why_unconfirmed(history), *history.effects])),
        broken_stores=tuple(broken),
    )


def _with_faults(history: TrialHistory) -> partial[Account]:
    kinds = (period.kind or period.name for period in history.periods)
    return partial(Account, faults=name_faults(history), kinds=tuple(dict.fromkeys(kinds)))


def _notable_effects(history: TrialHistory) -> list[str]:
    """Every power failure has a list of files for each node, which only explains a loss."""
    cuts = (period for period in history.periods if period.kind in ("PowerLoss", "Reboot"))
    lists = "\n".join(period.effect for period in cuts)
    return [effect for effect in history.effects if effect not in lists]


def _describe(record: records.Trial, findings: TrialFindings) -> str:
    history = findings.history
    if record.outcome is Outcome.DETECTED:
        return after_faults(findings, "".join(_describe_detection(record, findings)))
    if record.outcome is Outcome.MASKED and not history.periods:
        return "The workload ran without a fault"
    is_timed = record.phases.recovered_s is not None
    if record.outcome is Outcome.MASKED and is_timed and not (record.receipts or history.rot):
        return ""
    return after_faults(findings, record.why)


def _describe_detection(record: records.Trial, findings: TrialFindings) -> Iterator[str]:
    checks = join_phrases(sorted({detection.name for detection in record.detections}))
    has_missed = None in findings.detection.delays(None)
    has_missed |= any(not rot.detections for rot in findings.rots)
    yield f"{checks} detected {'some of ' if has_missed else ''}the damage"
    if record.by_luck:
        yield " by luck"
    if record.phases.detected_s is not None:
        budget = seconds(record.budgets["detected"])
        yield f" in {seconds(record.phases.detected_s)}; the budget is {budget}"
    elif findings.rots and all(rot.repaired_at is not None for rot in findings.rots):
        yield ", and the node has the right data again"


def _name_recovery(recovered_s: float | None, findings: TrialFindings) -> str:
    if not findings.history.periods and not findings.stays_broken:
        return "-"
    if any(rot.refusal and rot.latest.is_down for rot in findings.rots):
        return "node stays down"
    if any(rot.refusal for rot in findings.rots):
        return "not repaired"
    is_repaired = findings.rots and all(rot.repaired_at is not None for rot in findings.rots)
    if is_repaired and findings.is_sticky and not findings.reached:
        return "file repaired late"
    if findings.stays_broken:
        return "data not restored" if findings.is_sticky else "incomplete"
    return "not timed" if recovered_s is None else ""
