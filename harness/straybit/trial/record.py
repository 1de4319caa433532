"""Turn the evidence of a trial into its record: facts, one outcome, and the reason for it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind, TrialPhases
from straybit.outcome import Evidence, by_luck, judge
from straybit.target import Answer
from straybit.trial.evidence import Collector
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

NO_STATE = "the system has no state() to compare"


class TrialState(msgspec.Struct, kw_only=True):
    """The course of a trial, apart from its evidence. Times are monotonic seconds.

    `start` is the zero point of the times in the record.
    `doubt` says why the trial proves nothing, whatever was delivered.
    `host` is true if the machine is to blame.
    `hung` lists services that stopped answering.
    `recovered_s` counts from the revert, or from the first stage of a restore.
    Its limit is the budget `recovery`.
    If it is None, `missing` says what was still wrong.
    `away` lists services that the user paused, stopped or killed;
    their absence was not caused by the flip.
    `stored`: clients still got wrong data after the revert.
    `survives`: the damage outlived the aftershock.
    `latent`: the damage appeared only with the aftershock.
    """

    budgets: Mapping[str, float]
    start: float = 0.0
    title: str = ""
    replay: str = ""
    doubt: str = ""
    host: bool = False
    hung: tuple[str, ...] = ()
    away: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()
    stored: bool = False
    sticky: bool = False
    survives: bool = False
    latent: bool = False
    reverted: float | None = None
    recovered_s: float | None = None
    recovery: str = "recovered"


def make_record(
    id_: str, flips: Sequence[Flip], course: TrialState, seen: Collector
) -> records.Trial:
    """Judge a finished trial and return its record."""
    detections = seen.detections()
    evidence = _evidence(course, seen, detections)
    reached = (*seen.spread.reached, *_served(seen))
    return trial_record(
        id_,
        evidence,
        course,
        [
            msgspec.structs.replace(receipt, felt=seen.felt.get(receipt.seq))
            for receipt in seen.receipts
        ],
        detections,
        kind=TrialKind.CONTROL if all(flip.control for flip in flips) else TrialKind.FAULT,
        why=next(_why(course, seen, evidence)),
        flips=tuple(str(flip) for flip in flips),
        unread=seen.unread(),
        unattributed=seen.unattributed(),
        local=_local(course, seen, evidence),
        blast_radius=len(reached),
        reached=reached,
        believed_s={name: round(at - course.start, 6) for name, at in seen.spread.believed.items()},
        depth=seen.spread.depth,
        sticky=course.sticky,
        half_life=seen.spread.half_life,
        survives_restart=course.survives,
        requests=len(seen.reread),
        requests_lost=sum(answer.lost for answer in seen.reread),
    )


def trial_record(
    id_: str,
    evidence: Evidence,
    course: TrialState,
    receipts: Sequence[Receipt],
    detections: Sequence[Detection],
    **more: Any,  # noqa: ANN401 - other members of the record
) -> records.Trial:
    """Judge the evidence and return the record. Receipts and detections have monotonic times."""
    sent = min((receipt.sent for receipt in receipts if receipt.sent is not None), default=None)
    return records.Trial(
        id=id_,
        title=course.title,
        outcome=judge(evidence),
        at_s=_since(course.start, sent),
        receipts=tuple(receipt.relative_to(course.start) for receipt in receipts),
        detected_by=evidence.detected_by,
        detections=tuple(
            msgspec.structs.replace(one, at_s=_since(course.start, one.at_s)) for one in detections
        ),
        by_luck=by_luck(evidence.detected_by),
        phases=TrialPhases() if sent is None else _phases(sent, course, receipts, detections),
        budgets=dict(course.budgets),
        host=course.host,
        replay=course.replay,
        **more,
    )


def is_misled(answer: Answer) -> bool:
    """Return whether a client got wrong data and did not notice."""
    return bool(answer.wrong) and not answer.noticed_by


def _answers(seen: Collector) -> tuple[Answer, ...]:
    return (*seen.answers, *seen.reread)


def _evidence(course: TrialState, seen: Collector, detections: Sequence[Detection]) -> Evidence:
    limit_s = course.budgets[course.recovery]
    late = course.recovered_s is not None and course.recovered_s > limit_s
    return Evidence(
        delivered=seen.delivered,
        golden_ok=not course.doubt,
        host_ok=not seen.host_troubles(),
        spread=0 if course.latent else len(seen.spread.reached),
        latent=course.latent,
        adopted=seen.spread.adopted or course.stored,
        served=any(map(is_misled, _answers(seen))),
        detected_by=tuple(sorted({d.by for d in detections})),
        crashed=seen.crashed(),
        hung=bool(course.hung or seen.hung),
        lost=bool(seen.lost),
        degraded=(
            f"steady again after {course.recovered_s:.2f} s, over the budget of {limit_s:g} s",
        )
        if late
        else (),
        recovered=course.recovered_s is not None or bool(course.away),
    )


def _served(seen: Collector) -> tuple[str, ...]:
    """Return the client links that served wrong data, not counting the flipped reply itself."""
    flipped = {(receipt.proxy, receipt.identity) for receipt in seen.receipts}
    wrong = filter(is_misled, _answers(seen))
    return tuple(
        sorted({a.link for a in wrong if a.request and (a.link, a.request) not in flipped})
    )


def _why(course: TrialState, seen: Collector, evidence: Evidence) -> Iterator[str]:
    """Yield the reasons for the outcome, in order of precedence.

    The first one is the reason to report.
    """
    if not (evidence.delivered and evidence.golden_ok and evidence.host_ok):
        yield "; ".join(seen.host_troubles()) or course.doubt or "the flip was not delivered"
    if seen.spread.ever:
        yield seen.spread.example()
    yield from (f"{a.request} {a.wrong}".strip() for a in _answers(seen) if is_misled(a))
    if course.stored:
        yield course.missing[0]
    if not evidence.crashed and (
        late := [name for name in course.hung if name in seen.spread.late]
    ):
        yield f"{', '.join(late)} fell behind and did not catch up"
    if evidence.crashed or course.hung:
        ended, silent = (", ".join(names) or "none" for names in (evidence.crashed, course.hung))
        yield f"ended: {ended}; silent: {silent}{seen.last_words()}"
    yield from (
        f"{answer.request or 'a client'} waited for an answer until it was killed"
        for answer in seen.hung
    )
    yield from evidence.degraded
    if not evidence.recovered:
        yield f"never steady again: {'; '.join(course.missing[:3])}"
    if evidence.detected_by:
        yield f"noticed by {', '.join(evidence.detected_by)}, and no wrong value was accepted"
    yield from (f"{answer.request or 'a client'} got no answer" for answer in seen.lost)
    unread = (
        f"; acknowledged by {', '.join(seen.unread())}, but possibly not read"
        if seen.unread()
        else ""
    )
    yield f"nobody noticed, {'nothing differs' if seen.spread.golden else NO_STATE}{unread}"


def _local(course: TrialState, seen: Collector, evidence: Evidence) -> Local:
    if any(map(seen.spread.is_receiver, evidence.crashed)):
        return Local.CRASHED
    if any(map(seen.spread.is_receiver, course.hung)):
        return Local.HUNG
    if course.stored:
        return Local.STORED
    if evidence.adopted or evidence.served:
        return Local.ADOPTED
    return Local.REFUSED if evidence.detected_by else Local.IGNORED


def _phases(
    sent: float, course: TrialState, receipts: Sequence[Receipt], detections: Sequence[Detection]
) -> TrialPhases:
    felt = max((receipt.felt for receipt in receipts if receipt.felt is not None), default=None)
    noticed = min((each.at_s for each in detections if each.at_s is not None), default=None)
    return TrialPhases(
        felt_s=_since(sent, felt),
        detected_s=_since(sent, noticed),
        reverted_s=_since(sent, course.reverted),
        recovered_s=course.recovered_s,
    )


def _since(start: float, moment: float | None) -> float | None:
    """Return the seconds from `start` to `moment`, or None if that never came."""
    return None if moment is None else round(moment - start, 6)
