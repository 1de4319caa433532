"""The harm in a trial, as one sentence that needs no glossary. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from straybit.chaos.checkers.culprits import stores_behind
from straybit.chaos.checkers.data.own import OwnDataFindings, name_datasets
from straybit.chaos.checkers.data.protocol import ReportContext, Risk
from straybit.chaos.checkers.dependents import (
    find_failed_dependent,
    has_store_returned,
    lacks_only_subscription,
)
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.keys.harm import Harm, check_keys
from straybit.chaos.checkers.keys.logs import hot_key_logs
from straybit.chaos.history.visitor import APPLICATION
from straybit.journal.data_checks import DataCheck
from straybit.quoting.excerpts import one_line
from straybit.quoting.phrases import join_phrases
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.wording import in_stores, name_faults

_OF_CALLERS = {
    Risk.NO_FAILOVER: "another node took over, but {} did not follow in time",
    Risk.LATE_RECOVERY: "{} took longer than the budget",
    Risk.NO_RECOVERY: "{} did not work again",
}


def summarize_harm(findings: TrialFindings, risks: Collection[Risk]) -> str:
    """Name the faults and each of these kinds of harm, without a full stop."""
    harm = [*_to_data(findings, risks), *_to_service(findings, risks)]
    return one_line(after_faults(findings, join_clauses(harm)))


def join_clauses(clauses: Sequence[str]) -> str:
    """Commas could not separate clauses that have some of their own."""
    has_commas = any(", " in clause for clause in clauses)
    return "; ".join(clauses) if has_commas else join_phrases(clauses)


def after_faults(findings: TrialFindings, clause: str) -> str:
    """Begin a clause with the faults. The evidence shows their order, and not a cause."""
    faults = name_faults(findings.history)
    return f"After {faults}, {clause}" if faults else f"Without a fault from straybit, {clause}"


def _where(findings: TrialFindings, risk: Risk) -> str:
    return in_stores(stores_behind(findings, [risk]))


def _who(findings: TrialFindings, risk: Risk) -> str:
    return join_phrases(stores_behind(findings, [risk])) or "the cluster"


def _to_data(findings: TrialFindings, risks: Collection[Risk]) -> Iterator[str]:
    own = [
        one for one in OwnDataFindings(findings.history).proven if one.risk is Risk.LOST_OLD_DATA
    ]
    if clause := _through_application(findings, risks, has_lost_own=bool(own)):
        yield clause
        risks = set(risks) - {Risk.LOST_WRITES, Risk.LOST_OLD_DATA}
    if Risk.LOST_WRITES in risks:
        old = " (old ones too)" if Risk.LOST_OLD_DATA in risks and not own else ""
        yield _describe_loss(findings) + old
    if own and findings.history.has_restore:
        more = f", and {len(own) - 1} more" if own[1:] else ""
        yield f"the restore lacked all or part of {name_datasets([own[0].dataset])}{more}"
    elif own:
        yield f"{name_datasets([harm.dataset for harm in own])} had lost data"
    elif Risk.LOST_OLD_DATA in risks and Risk.LOST_WRITES not in risks:
        yield f"data that had been stored earlier was missing{_where(findings, Risk.LOST_OLD_DATA)}"
    may_only_lack = findings.rot_harm and not any(rot.has_changed_data for rot in findings.rots)
    is_local = Risk.WRONG_DATA in risks and Risk.SPREAD not in risks
    if is_local and (summary := _in_own_words(findings, Risk.WRONG_DATA)):
        yield summary
    elif is_local and may_only_lack:
        yield f"a read did not return what had been stored{_where(findings, Risk.WRONG_DATA)}"
    elif Risk.WRONG_DATA in risks:
        is_unreported = not (findings.detections or findings.history.missing_logs)
        fate = "spread to other nodes" if Risk.SPREAD in risks else "was stored or returned"
        remark = " (straybit saw no node or client report it)" if is_unreported else ""
        yield f"wrong data {fate}{_where(findings, Risk.WRONG_DATA)}{remark}"
    elif Risk.SPREAD in risks:
        yield f"the damage spread to other nodes{_where(findings, Risk.SPREAD)}"


def _through_application(
    findings: TrialFindings, risks: Collection[Risk], *, has_lost_own: bool
) -> str:
    """Set old data apart from the latest writes, if the application has lost any."""
    losses = {Risk.LOST_WRITES, Risk.LOST_OLD_DATA}.intersection(risks)
    harmed = [one for data in findings.data for one in data.find_risks_by_store()]
    if not any(layout.is_application and risk in losses for layout, risk in harmed):
        return ""
    if old := [layout.name for layout, risk in harmed if risk is Risk.LOST_OLD_DATA]:
        stores = join_phrases(list(dict.fromkeys(old)))
        return f"OLD DATA was lost in {stores}, and not only the latest writes"
    names = dict.fromkeys(layout.name for layout, risk in harmed if risk in losses)
    clause = f"{join_phrases(list(names))} had lost the latest acknowledged writes"
    return clause if has_lost_own else f"{clause} (but no old data)"


def _describe_loss(findings: TrialFindings) -> str:
    """That risk also covers replicas that disagree, and deleted keys that return."""
    empty = DataCheck(summary="")
    usual = (data for data in findings.data if Risk.LOST_WRITES in data.find_risks())
    checks = [data.add_to(empty, ReportContext(zero=0)) for data in usual if not data.workload]
    counts = DataAmounts.of(checks)
    store = _who(findings, Risk.LOST_WRITES)
    if counts.lost:
        return f"{counts.noun} that {store} had acknowledged were missing"
    harms = {harm for log in hot_key_logs(findings.history) for harm in check_keys(log).harm}
    if kinds := [harm for harm in Harm if harm in harms - {Harm.INVENTED}]:
        return f"some keys{_where(findings, Risk.LOST_WRITES)} {' or '.join(kinds)}"
    summary = _in_own_words(findings, Risk.LOST_WRITES)
    return summary or f"{store} contradicted itself about some {counts.noun}"


def _in_own_words(findings: TrialFindings, risk: Risk) -> str:
    """Return what the checkers call this harm, if each that has found some has a phrase for it."""
    phrases = [data.summarize(risk) for data in findings.data if risk in data.find_risks()]
    return join_phrases(phrases) + _where(findings, risk) if phrases and all(phrases) else ""


def _describe_caller(findings: TrialFindings, caller: str, risk: Risk) -> str:
    history = findings.history
    stays_broken = risk is Risk.NO_RECOVERY
    # The visitor is only to blame if each service passes its own checks.
    if stays_broken and caller == APPLICATION and any(data.unread for data in findings.data):
        return f"{caller} ran, but no longer returned data that it had acknowledged"

    if stays_broken and lacks_only_subscription(history):
        clause = f"{caller} had not renewed its subscription"
    else:
        clause = _OF_CALLERS[risk].format(caller)
    if risk is not Risk.NO_FAILOVER and has_store_returned(history):
        return f"the store had recovered, but {clause}"
    return clause


def _to_service(findings: TrialFindings, risks: Collection[Risk]) -> Iterator[str]:
    history = findings.history
    callers = {risk: find_failed_dependent(history, risk) for risk in risks}
    for risk, caller in callers.items():
        if caller:
            yield _describe_caller(findings, caller, risk)
    risks = [risk for risk in risks if not callers[risk]]
    if Risk.CRASH in risks:
        yield f"{', '.join(findings.crashed)} crashed{_where(findings, Risk.CRASH)}"
    if Risk.NO_FAILOVER in risks:
        yield f"no other node{_where(findings, Risk.NO_FAILOVER)} took over the writes in time"
    if Risk.LATE_RECOVERY in risks and any(data.late for data in findings.data):
        yield "the application had not finished some acknowledged writes"
    elif Risk.LATE_RECOVERY in risks:
        yield f"the recovery{_where(findings, Risk.LATE_RECOVERY)} took longer than its budget"
    if Risk.NO_RECOVERY in risks and findings.clients.hung and not findings.stays_broken:
        yield "a request hung"
    elif Risk.NO_RECOVERY in risks and history.dead and any(one.is_race for one in history.faults):
        yield f"{join_phrases(history.dead)} did not come back"
    elif Risk.NO_RECOVERY in risks:
        yield f"{_who(findings, Risk.NO_RECOVERY)} did not fully recover"
