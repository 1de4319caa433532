"""Judge a history, and return its record: facts, one outcome, and the reason for it.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.outage import longest_outage_s
from straybit.chaos.checkers.symptoms import unconfirmed_returns, unnoticed_outages
from straybit.chaos.checkers.table import exceeded_budgets, explain_outcome
from straybit.chaos.checkers.validity import blame_host, describe_inherited, why_invalid
from straybit.chaos.history.records import TrialHistory
from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind, TrialPhases
from straybit.outcome import Evidence, Outcome, by_luck, judge
from straybit_faults.receipt import Receipt


def judge_history(history: TrialHistory) -> records.Trial:
    """Judge a trial's history, and return the trial's record with its outcome.

    The same history always gives the same record.
    """
    return make_record(TrialFindings(history))


def make_record(findings: TrialFindings) -> records.Trial:
    """Return a trial's record with its outcome, made from the results of all checkers."""
    history = findings.history
    spread = findings.spread
    clients = findings.clients
    doubt = why_invalid(findings)
    evidence = _evidence(findings, is_valid=not doubt)
    reached = (*findings.reached, *_links_with_wrong_answers(findings))
    inherited = dict.fromkeys(map(describe_inherited, clients.inherited))
    believed_s = {
        server: round(at - history.start, 6) for server, at in spread.first_wrong_at.items()
    }
    is_timed = bool(history.receipts or not history.links) and not unnoticed_outages(history)
    decided_by, why = ("validity", doubt) if doubt else explain_outcome(findings)
    return trial_record(
        evidence,
        findings.delivery.receipts,
        detections=findings.detections,
        start=history.start,
        reverted=history.reverted,
        recovered_s=findings.recovery.at_most_s if is_timed else None,
        id=history.id,
        title=history.title,
        replay=history.replay,
        budgets=dict(history.budgets),
        host=bool(doubt) and _is_host_to_blame(findings),
        kind=TrialKind.CONTROL if history.is_control else TrialKind.FAULT,
        why=why,
        decided_by=decided_by,
        flips=history.flips,
        host_faults=history.host_faults,
        unread=findings.delivery.unconfirmed,
        unattributed=(*findings.detection.unattributed, *inherited),
        unconfirmed=tuple(unconfirmed_returns(history)),
        local=_effect_on_receiver(findings, evidence),
        blast_radius=len(reached),
        reached=reached,
        believed_s=believed_s,
        depth=spread.depth,
        sticky=findings.is_sticky if history.sticky is None else history.sticky,
        half_life=spread.half_life,
        survives_restart=findings.survives_aftershock,
        longest_outage_s=longest_outage_s(history),
        requests=len(clients.reread),
        requests_lost=sum(answer.lost for answer in clients.reread),
    )


def outcome_if_logged(findings: TrialFindings) -> Outcome:
    """Return the outcome that a trial would have had if a check had reported the damage.

    The trial is assumed to be valid.
    """
    evidence = _evidence(findings, is_valid=True)
    return judge(msgspec.structs.replace(evidence, detected_by=("a check",)))


def trial_record(
    evidence: Evidence,
    receipts: Sequence[Receipt],
    *,
    detections: Sequence[Detection],
    start: float,
    reverted: float | None,
    recovered_s: float | None,
    **other_fields: Any,  # noqa: ANN401 - passed on to the record
) -> records.Trial:
    """Decide a trial's outcome from its evidence, and return the trial's record.

    The times in the record count from `start`.
    """
    sent_at = min((receipt.sent for receipt in receipts if receipt.sent is not None), default=None)
    read_times = [receipt.felt for receipt in receipts if receipt.felt is not None]
    detection_times = [detection.at_s for detection in detections if detection.at_s is not None]
    relative_detections = tuple(
        msgspec.structs.replace(detection, at_s=_since(start, detection.at_s))
        for detection in detections
    )
    return records.Trial(
        outcome=judge(evidence),
        at_s=_since(start, sent_at),
        receipts=tuple(receipt.relative_to(start) for receipt in receipts),
        detected_by=evidence.detected_by,
        detections=relative_detections,
        by_luck=by_luck(evidence.detected_by),
        phases=TrialPhases(
            felt_s=_since(sent_at, max(read_times, default=None)),
            detected_s=_since(sent_at, min(detection_times, default=None)),
            reverted_s=_since(sent_at, reverted),
            recovered_s=recovered_s,
        ),
        **other_fields,
    )


def _evidence(findings: TrialFindings, *, is_valid: bool) -> Evidence:
    clients = findings.clients
    detected_by = sorted({detection.by for detection in findings.detections})
    return Evidence(
        delivered=findings.delivery.is_complete,
        golden_ok=is_valid,
        spread=0 if findings.is_latent else len(findings.reached),
        latent=findings.is_latent,
        adopted=findings.spread.adopted or bool(clients.stored) or findings.has_lost_writes,
        served=bool(clients.misled or findings.rot_harm or findings.history.sent_on),
        detected_by=tuple(detected_by),
        crashed=findings.crashed,
        hung=bool(findings.hung or clients.hung),
        lost=bool(clients.lost),
        degraded=tuple(exceeded_budgets(findings)),
        recovered=not findings.stays_broken,
    )


def _is_host_to_blame(findings: TrialFindings) -> bool:
    return bool(blame_host(findings)) or any(doubt.host for doubt in findings.history.doubts)


def _links_with_wrong_answers(findings: TrialFindings) -> list[str]:
    """Return the links over which a client received wrong data and did not notice.

    The reply to a request that was itself corrupted by a flip does not count.
    """
    flipped = {(receipt.proxy, receipt.identity) for receipt in findings.delivery.receipts}
    links = set()
    for answer in findings.clients.misled:
        if answer.request and (answer.link, answer.request) not in flipped:
            links.add(answer.link)
    return sorted(links)


def _effect_on_receiver(findings: TrialFindings, evidence: Evidence) -> Local:
    is_receiver = findings.spread.is_receiver
    if any(map(is_receiver, evidence.crashed)):
        return Local.CRASHED
    if any(map(is_receiver, findings.hung)):
        return Local.HUNG
    if findings.clients.stored or (findings.has_lost_writes and not findings.spread.all_damage):
        return Local.STORED
    if evidence.wrong:
        return Local.ADOPTED
    return Local.REFUSED if evidence.detected_by else Local.IGNORED


def _since(start: float | None, moment: float | None) -> float | None:
    """Return the seconds from `start` to `moment`, or None if either did not happen."""
    return None if start is None or moment is None else round(moment - start, 6)
