"""Decide what each flip of a round did to the messages; pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.checkers.validity import host_problems
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.engine.capture.wrong_values import WrongValue, wrong_value_of
from straybit.engine.state.lines import WRONG_LINE
from straybit.quoting import gate
from straybit.search.checksum_map.model import (
    Attempt,
    Ending,
    Holdings,
    Round,
    RoundObservation,
    RoundResult,
    Shot,
)
from straybit.search.checksum_map.objections import Arrival, match_objections
from straybit.search.checksum_map.rot_judge import judge_rot
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.network.traffic import sender_and_receiver
from straybit_faults.receipt import Receipt
from straybit_faults.values.flips import DAMAGED

NOT_SENT = "no such message came while the flip was waiting"


@dataclass(frozen=True)
class _Hit:
    """A shot that was delivered."""

    shot: Shot
    receipt: Receipt
    arrival: Arrival
    wrong: WrongValue | None


def judge_round(round: Round, seen: RoundObservation, usual: Collection[str]) -> RoundResult:
    """Return an attempt for each shot. `usual` has the kinds of objections that need no flip."""
    history = seen.history
    if history is None or host_problems(history):
        why = seen.refusal if history is None else host_problems(history)[0]
        missed = [_missed(shot, round, why) for shot in round.shots]
        return RoundResult(
            round=round, observation=seen, attempts=missed, spoils_cluster=history is not None
        )
    findings = TrialFindings(history)
    objections = [objection for objection in seen.objections if objection.kind not in usual]
    is_pristine = round.is_cluster_pristine or seen.is_new_cluster
    if history.rot:
        attempt = judge_rot(round.shots[0], findings, objections, is_pristine=is_pristine)
        return RoundResult(round=round, observation=seen, attempts=[attempt])

    hits = list(_find_hits(round.shots, findings))
    match_objections([hit.arrival for hit in hits], objections)
    attempts = [_judge_hit(hit, hits, round, seen, history) for hit in hits]
    proof = next(_wrong_values_and_crashes(findings), "")
    harm = proof or next(_lesser_harm(findings), "")
    is_explained = any(attempt.proof for attempt in attempts) and not findings.crashed
    if harm and is_explained:
        attempts = _beside_explained_harm(attempts)
    elif harm:
        attempts = _with_nameless_harm(
            attempts, harm, is_proof=bool(proof), is_pristine=is_pristine
        )

    receivers = {hit.shot: container_of(hit.arrival.node) for hit in hits}
    attempts = [_unless_log_is_missing(one, receivers[one.shot], history) for one in attempts]
    delivered = {hit.shot for hit in hits}
    attempts += [_missed(shot, round, NOT_SENT) for shot in round.shots if shot not in delivered]
    is_lasting = findings.crashed or history.last_state(TrialStage.RECOVERY).problems
    return RoundResult(
        round=round,
        observation=seen,
        attempts=attempts,
        harm=harm,
        spoils_cluster=bool(is_lasting) and not is_explained,
    )


def _unless_log_is_missing(attempt: Attempt, receiver: str, history: TrialHistory) -> Attempt:
    """Silence says nothing about a receiver without a log."""
    has_evidence = attempt.proof or attempt.trouble or attempt.rejections
    if has_evidence or receiver not in history.missing_logs:
        return attempt
    return _unclear(attempt, f"{receiver} has no log that could show a rejection")


def _missed(shot: Shot, round: Round, why: str) -> Attempt:
    return Attempt(shot=shot, event=round.event, ending=Ending.MISSED, why=why)


def _find_hits(shots: Sequence[Shot], findings: TrialFindings) -> Iterator[_Hit]:
    by_name = {str(shot.fault): shot for shot in shots}
    for period in findings.history.faults:
        for receipt in period.receipts:
            if isinstance(receipt, Receipt) and receipt.sent is not None:
                _, node = sender_and_receiver(receipt.proxy, receipt.direction)
                arrival = Arrival(node, receipt.sent)
                yield _Hit(by_name[period.name], receipt, arrival, wrong_value_of(receipt))


# -- evidence that names its flip ------------------------------------------------------------------


def _judge_hit(
    hit: _Hit, hits: Sequence[_Hit], round: Round, seen: RoundObservation, history: TrialHistory
) -> Attempt:
    rejections = list(hit.arrival.rejections.values())
    attempt = Attempt(shot=hit.shot, event=round.event, ending=Ending.JUDGED, rejections=rejections)
    if hit.wrong is not None and (proof := next(_traces(hit, hit.wrong, seen, history), "")):
        alike = [other for other in hits if other.wrong and other.wrong.became == hit.wrong.became]
        if twins := frozenset(other.shot.place for other in alike) - {hit.shot.place}:
            unclear = _unclear(attempt, "another flip made the same wrong value")
            return replace(unclear, rivals=twins, trouble=proof)
        return replace(attempt, proof=gate.mask(proof))

    if why := _why_void(hit, seen.before):
        return _unclear(attempt, why)
    rivals = frozenset(other.shot.place for other in hits if other.arrival in hit.arrival.rivals)
    if rivals:
        return replace(_unclear(attempt, "another flip came at the same time"), rivals=rivals)
    return attempt


def _why_void(hit: _Hit, before: Holdings) -> str:
    """Return why a flip that left no trace proves nothing, or an empty string."""
    if hit.wrong is not None and holders_of(hit.wrong, before):
        return "its wrong value was there already"
    if hit.receipt.became == DAMAGED:
        return "the flip left no well-formed message"
    if hit.receipt.delivered is None and not hit.arrival.rejections:
        return "the receiver did not acknowledge the message"
    return ""


def _unclear(attempt: Attempt, why: str) -> Attempt:
    return replace(attempt, ending=Ending.UNCLEAR, why=why)


def _traces(
    hit: _Hit, wrong: WrongValue, seen: RoundObservation, history: TrialHistory
) -> Iterator[str]:
    """Yield a line for each way in which the wrong value has turned up."""
    if not holders_of(wrong, seen.before):
        holders = holders_of(wrong, seen.after)
        for reading in history.states:
            holders.update(one.service for one in reading.wrong if wrong.is_in_text(one.value))
        if holders:
            nodes = min(holders) if len(holders) == 1 else f"{len(holders)} nodes"
            yield f"{nodes} stored {wrong}"
    yield from (str(sent) for sent in history.sent_on if sent.receipt == hit.receipt.seq)


def holders_of(wrong: WrongValue, holdings: Holdings) -> set[str]:
    """Return the nodes that print a value. The workload's data grows, so any number may appear."""
    texts = list(holdings.state.items())
    if not (wrong.counter or wrong.may_come_by_itself):
        texts += holdings.data.items()
    return {node for node, text in texts if wrong.is_in_text(text)}


# -- evidence that does not ------------------------------------------------------------------------


def _wrong_values_and_crashes(findings: TrialFindings) -> Iterator[str]:
    history = findings.history
    for exit in history.exits:
        yield f'{exit.service} exited: "{exit.words}"' if exit.words else f"{exit.service} exited"
    # Nodes rightly see each other differently during a restart.
    readings = history.states[-1:] if _was_disrupted(history) else history.states
    for reading in readings:
        for damage in reading.wrong:
            if damage.fact == WRONG_LINE:
                yield f'{damage.service} holds the wrong line "{damage.value}"'
    for answer in findings.clients.misled:
        yield f"{answer.request} {answer.wrong}".strip()
    for stored in findings.clients.stored:
        yield f"{stored.request} {stored.damage}"
    if any(Risk.WRONG_DATA in data.find_risks() for data in findings.data):
        yield findings.data_problems[0]


def _lesser_harm(findings: TrialFindings) -> Iterator[str]:
    history = findings.history
    if not _was_disrupted(history):  # a failover alone may lose writes
        yield from describe_harm(findings)
    for probes in history.rounds(TrialStage.RECOVERY)[-1:]:
        yield from (f"the cluster did not recover: {problem}" for problem in probes.problems)


def _was_disrupted(history: TrialHistory) -> bool:
    return any(period.is_disruptive for period in history.faults)


def _beside_explained_harm(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Let no rejection count, because the known harm could hide more."""
    harmful = frozenset(attempt.shot.place for attempt in attempts if attempt.proof)
    return [
        _unclear(attempt, "another flip did harm at the same time")
        if attempt.rejections and attempt.shot.place not in harmful
        else attempt
        for attempt in attempts
    ]


def _with_nameless_harm(
    attempts: Sequence[Attempt], harm: str, *, is_proof: bool, is_pristine: bool
) -> list[Attempt]:
    """Blame the round's only place, or else say what it takes to find the cause."""
    places = frozenset(attempt.shot.place for attempt in attempts)
    blamed = []
    for attempt in attempts:
        if attempt.proof:
            blamed.append(attempt)
        elif len(places) > 1:
            unclear = _unclear(attempt, "a flip in another place may be the cause")
            blamed.append(replace(unclear, trouble=harm, rivals=places - {attempt.shot.place}))
        elif not is_pristine:
            blamed.append(attempt.on_used_cluster(harm))
        else:
            others = [other.shot for other in attempts if other is not attempt]
            judged = replace(attempt, ending=Ending.JUDGED, accomplices=others)
            blamed.append(
                replace(judged, proof=harm) if is_proof else replace(judged, trouble=harm)
            )
    return blamed
