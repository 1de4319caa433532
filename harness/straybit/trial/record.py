"""Turn the evidence of a trial into its record: facts, one outcome, and the reason for it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind, TrialPhases
from straybit.outcome import Evidence, by_luck, judge
from straybit.trial.answers import is_misled
from straybit.trial.durations import format_duration
from straybit.trial.evidence import Collector
from straybit.trial.other_faults import FaultEnd
from straybit.trial.steady import MAX_PROBLEMS_SHOWN
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

NO_STATE = "the system has no state() to compare"


class TrialState(msgspec.Struct, kw_only=True):
    """The results of a trial's phases so far. Times are monotonic seconds."""

    budgets: Mapping[str, float]
    start: float = 0.0
    """The zero point of the times in the record."""
    title: str = ""
    replay: str = ""
    host_faults: tuple[str, ...] = ()

    # Validity
    doubt: str = ""
    """Why the trial proves nothing, even if its flips were delivered."""
    host: bool = False
    """Whether the machine is to blame for `doubt`."""
    was_unsteady: bool = False
    """Whether something was wrong before the flips were armed."""
    delivered_late: bool = False
    """Whether the trial stopped waiting before every flip was delivered."""

    # Recovery
    reverted: float | None = None
    """When the fault was removed."""
    recovered_s: float | None = None
    """How long the recovery took since then, or None if the system did not recover."""
    earlier_end: FaultEnd | None = None
    """The end of the first fault that the test applied and removed while the trial ran."""
    why_untimed: str = ""
    """Why `recovered_s` says nothing about the trial's host faults."""
    asserts_recovery: bool = True
    """False in a test, where the time of the recovery is left to `expect_recovered`."""
    excused_by: str = ""
    """The load on the machine because of which a late recovery does not change the outcome."""
    recovery_budget: str = "recovered"
    """The name of the budget that limits `recovered_s`."""
    problems: tuple[str, ...] = ()
    """What was still wrong, if the system did not recover."""
    hung: tuple[str, ...] = ()
    """The services that stopped responding."""
    away: tuple[str, ...] = ()
    """A line for each service that the test itself paused, stopped or killed."""

    # Damage
    stored: bool = False
    """Whether clients still got wrong data after the revert."""
    sticky: bool = False
    """Whether any damage remained after the recovery."""
    survives_aftershock: bool = False
    latent: bool = False
    """Whether the damage appeared only with the aftershock."""

    def mark_not_recovered(self, problems: Iterable[str]) -> None:
        """Record that the system did not recover, and why."""
        self.problems = tuple(problems)
        self.recovered_s = None

    def describe_problems(self) -> str:
        """Return the first few `problems` as one line."""
        return "; ".join(self.problems[:MAX_PROBLEMS_SHOWN])

    @property
    def recovered_at_most_s(self) -> float | None:
        """The time from the end of the first fault until the system was seen to work.

        A trial does not probe while its flips are armed, since they would hit the probes.
        So the system may have recovered from an earlier fault much sooner.
        """
        if self.recovered_s is None or self.earlier_end is None or self.reverted is None:
            return self.recovered_s
        return round(self.reverted - self.earlier_end.at + self.recovered_s, 6)

    @property
    def recovery_limit_s(self) -> float:
        """The budget for the recovery, in seconds."""
        return self.budgets[self.recovery_budget]

    @property
    def recovered_late(self) -> bool:
        """Whether the system recovered, but not within its budget."""
        return self.recovered_s is not None and self.recovered_s > self.recovery_limit_s

    @property
    def recovered_within_twice_the_budget(self) -> bool:
        """Whether the system recovered soon enough for busy processors to explain a delay."""
        return self.recovered_s is not None and self.recovered_s <= 2 * self.recovery_limit_s


def make_record(
    id_: str, flips: Sequence[Flip], state: TrialState, collector: Collector
) -> records.Trial:
    """Judge a finished trial and return its record."""
    delivery = collector.delivery
    spread = collector.spread
    reread = collector.answers.reread
    detections = collector.detections()
    evidence = _evidence(state, collector, detections)
    reached = (*spread.reached, *_links_with_wrong_answers(collector))
    receipts = [
        msgspec.structs.replace(receipt, felt=delivery.read_at.get(receipt.seq))
        for receipt in delivery.receipts
    ]
    believed_s = {
        server: round(at - state.start, 6) for server, at in spread.first_wrong_at.items()
    }
    is_control = all(flip.control for flip in flips) and not state.host_faults
    return trial_record(
        id_,
        evidence,
        state,
        receipts,
        detections,
        kind=TrialKind.CONTROL if is_control else TrialKind.FAULT,
        why=next(_reasons(state, collector, evidence)),
        flips=tuple(str(flip) for flip in flips),
        host_faults=state.host_faults,
        unread=delivery.unconfirmed_receivers(),
        unattributed=collector.unattributed(),
        local=_effect_on_receiver(state, collector, evidence),
        blast_radius=len(reached),
        reached=reached,
        believed_s=believed_s,
        depth=spread.depth,
        sticky=state.sticky,
        half_life=spread.half_life,
        survives_restart=state.survives_aftershock,
        requests=len(reread),
        requests_lost=sum(answer.lost for answer in reread),
    )


def trial_record(
    id_: str,
    evidence: Evidence,
    state: TrialState,
    receipts: Sequence[Receipt],
    detections: Sequence[Detection],
    **other_fields: Any,  # noqa: ANN401 - passed on to the record
) -> records.Trial:
    """Judge the evidence and return the record. Receipts and detections have monotonic times."""
    sent_at = min((receipt.sent for receipt in receipts if receipt.sent is not None), default=None)
    relative_detections = tuple(
        msgspec.structs.replace(detection, at_s=_since(state.start, detection.at_s))
        for detection in detections
    )
    return records.Trial(
        id=id_,
        title=state.title,
        outcome=judge(evidence),
        at_s=_since(state.start, sent_at),
        receipts=tuple(receipt.relative_to(state.start) for receipt in receipts),
        detected_by=evidence.detected_by,
        detections=relative_detections,
        by_luck=by_luck(evidence.detected_by),
        phases=_phase_times(sent_at, state, receipts, detections),
        budgets=dict(state.budgets),
        host=state.host,
        replay=state.replay,
        **other_fields,
    )


def _evidence(state: TrialState, collector: Collector, detections: Sequence[Detection]) -> Evidence:
    exceeded_budgets = []
    if state.recovered_late and not state.excused_by:
        exceeded_budgets.append(
            f"recovered after {state.recovered_s:.2f} s, "
            f"over the budget of {state.recovery_limit_s:g} s"
        )
    return Evidence(
        delivered=collector.delivery.is_complete,
        golden_ok=not state.doubt,
        host_ok=not collector.host_problems(),
        spread=0 if state.latent else len(collector.spread.reached),
        latent=state.latent,
        adopted=collector.spread.adopted or state.stored,
        served=any(map(is_misled, collector.answers)),
        detected_by=tuple(sorted({detection.by for detection in detections})),
        crashed=collector.crashed(),
        hung=bool(state.hung or collector.hung_requests),
        lost=bool(collector.lost_requests),
        degraded=tuple(exceeded_budgets),
        recovered=state.recovered_s is not None or bool(state.away),
    )


def _links_with_wrong_answers(collector: Collector) -> list[str]:
    """Return the client links that served wrong data, not counting the flipped reply itself."""
    flipped = {(receipt.proxy, receipt.identity) for receipt in collector.delivery.receipts}
    links = set()
    for answer in collector.answers:
        if is_misled(answer) and answer.request and (answer.link, answer.request) not in flipped:
            links.add(answer.link)
    return sorted(links)


def _reasons(state: TrialState, collector: Collector, evidence: Evidence) -> Iterator[str]:
    """Yield the reasons for the outcome, worst first. Only the first one is reported."""
    if not (evidence.delivered and evidence.golden_ok and evidence.host_ok):
        yield "; ".join(collector.host_problems()) or state.doubt or "the flip was not delivered"

    # Wrong data
    if collector.spread.all_damage:
        yield collector.spread.example()
    for answer in collector.answers:
        if is_misled(answer):
            yield f"{answer.request} {answer.wrong}".strip()
    if state.stored:
        yield state.problems[0]

    # Crashes and hangs
    if evidence.crashed or state.hung:
        yield _describe_failed_services(evidence.crashed, state.hung, collector)
    for answer in collector.hung_requests:
        yield f"{answer.request or 'a client'} waited for an answer until it was killed"

    # Lesser effects
    yield from evidence.degraded
    if not evidence.recovered:
        yield f"did not recover: {state.describe_problems()}"
    if evidence.detected_by:
        reason = f"detected by {', '.join(evidence.detected_by)}, and no wrong value was accepted"
        if state.excused_by:
            reason += f"; the recovery was late, but {state.excused_by}"
        yield reason
    for answer in collector.lost_requests:
        yield f"{answer.request or 'a client'} got no answer"
    if state.host_faults and not collector.delivery.receipts:
        yield _describe_host_faults(state)
    yield _describe_no_effect(collector)


def _describe_failed_services(
    crashed: Sequence[str], hung: Sequence[str], collector: Collector
) -> str:
    lagging = [service for service in hung if service in collector.spread.lagging]
    if lagging and not crashed:
        return f"{', '.join(lagging)} fell behind and did not catch up"
    parts = []
    if crashed:
        parts.append(f"{', '.join(crashed)} exited")
    if hung:
        parts.append(f"{', '.join(hung)} stopped responding")
    if log_line := collector.describe_last_log_line():
        parts.append(log_line)
    return "; ".join(parts)


def _describe_host_faults(state: TrialState) -> str:
    if state.why_untimed or state.recovered_s is None:
        return state.why_untimed or state.describe_problems()
    faults = ", ".join(state.host_faults)
    return f"the system worked again {format_duration(state.recovered_s)} after {faults} ended"


def _describe_no_effect(collector: Collector) -> str:
    comparison = "nothing differs" if collector.spread.baseline else NO_STATE
    description = f"no check detected the flip, and {comparison}"
    if receivers := collector.delivery.unconfirmed_receivers():
        description += f"; acknowledged by {', '.join(receivers)}, but possibly not read"
    return description


def _effect_on_receiver(state: TrialState, collector: Collector, evidence: Evidence) -> Local:
    is_receiver = collector.spread.is_receiver
    if any(map(is_receiver, evidence.crashed)):
        return Local.CRASHED
    if any(map(is_receiver, state.hung)):
        return Local.HUNG
    if state.stored:
        return Local.STORED
    if evidence.adopted or evidence.served:
        return Local.ADOPTED
    return Local.REFUSED if evidence.detected_by else Local.IGNORED


def _phase_times(
    sent_at: float | None,
    state: TrialState,
    receipts: Sequence[Receipt],
    detections: Sequence[Detection],
) -> TrialPhases:
    recovered_s = None if state.why_untimed else state.recovered_at_most_s
    if sent_at is None:
        return TrialPhases(recovered_s=recovered_s if state.host_faults else None)
    read_times = [receipt.felt for receipt in receipts if receipt.felt is not None]
    detection_times = [detection.at_s for detection in detections if detection.at_s is not None]
    return TrialPhases(
        felt_s=_since(sent_at, max(read_times, default=None)),
        detected_s=_since(sent_at, min(detection_times, default=None)),
        reverted_s=_since(sent_at, state.reverted),
        recovered_s=recovered_s,
    )


def _since(start: float, moment: float | None) -> float | None:
    """Return the seconds from `start` to `moment`, or None if there is no such moment."""
    return None if moment is None else round(moment - start, 6)
