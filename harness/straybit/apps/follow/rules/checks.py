"""Rules about a service that reacted: the ways in which the wrong value may have got past it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.signs import SignType
from straybit.apps.follow.evidence.trail import Fate
from straybit.apps.follow.route.kinds import kind_of
from straybit.apps.follow.route.requests import (
    has_same_target,
    is_acknowledgement,
    is_dead_letter,
    is_hand_over,
    is_lasting_write,
    is_to_database,
    may_store_data,
    refused_request,
)
from straybit.apps.follow.rules.case import FlipCase, Reasons
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.replies import refusal_in
from straybit.engine.capture.run_index import replies_to
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.operation import ServerRole
from straybit_faults.wire import Direction


def state_grew(case: FlipCase) -> Reasons:
    """A state gained a line despite the refusal."""
    flip = case.flip
    for service in flip.state_changes.grown:
        if not (_was_only_written_earlier(flip, service) or _has_only_the_retry(flip, service)):
            yield f"the state of {service} gained a line all the same"


def _has_only_the_retry(flip: FlipFindings, service: str) -> bool:
    """Return whether the message was sent again, and a state gained just what that adds."""
    changes = flip.state_changes
    if not flip.is_superseded or service in (*changes.overgrown, *changes.unusual):
        return False
    # Without the right value in it, the new line may be that of the refused message.
    return flip.trail.states.get(service) is Fate.RIGHT


def _was_only_written_earlier(flip: FlipFindings, database: str) -> bool:
    """Return whether a database got all the writes that it accepted before the flip."""
    run = flip.run.messages
    carrying = [carrier.message for carrier in flip.trail.carriers]
    writes = [
        message
        for message in run
        if ends_of(message)[1] == database
        and (may_store_data(message) or any(message is one for one in carrying))
        and not _is_refused_by_database(message, run)
    ]
    is_earlier = [is_to_database(write) and write.at < flip.finder.flipped.at for write in writes]
    return bool(writes) and all(is_earlier)


def _is_refused_by_database(request: CapturedMessage, run: Sequence[CapturedMessage]) -> bool:
    """Return whether a request stored nothing. Other services may store it despite an error."""
    return is_to_database(request) and any(map(refusal_in, replies_to(request, run)))


def repair_unproven(case: FlipCase) -> Reasons:
    """The service went on with the right value, which may have come from elsewhere."""
    flip = case.flip
    if case.is_refused or case.checker == TEST:
        return
    for carrier in flip.trail.carriers:
        if carrier.receiver == case.checker and not flip.finder.was_replaced(carrier, flip.trail):
            yield "it may have kept the wrong value"


def several_arrivals(case: FlipCase) -> Reasons:
    """Of several usual messages, only one may be verified. More than usual are retries."""
    keys = {arrival.place.key for arrival in case.arrivals if arrival.place is not None}
    usual_count = len({id(place.sent) for place in case.flip.finder.route if place.key in keys})
    count = len({id(arrival.message) for arrival in case.arrivals})

    requests = [
        refused_request(arrival.message, case.flip.run.messages) for arrival in case.arrivals
    ]
    is_each_refused = all(requests) and len(set(map(id, requests))) == count
    if min(count, usual_count) > 1 and not is_each_refused:
        yield "it got the wrong value in several messages, and may verify only one of them"


def side_way(case: FlipCase) -> Reasons:
    """The wrong value also went somewhere else than to its check, or to a dead-letter queue."""
    flip = case.flip
    traffic = (*flip.memory.baseline.idle, *flip.memory.clean.messages, *flip.run.messages)
    for carrier in flip.trail.carriers:
        is_passed_on = carrier.message.direction is Direction.UP or carrier.receiver == TEST
        if not is_passed_on or carrier in case.way:
            continue
        is_part_of_reaction = carrier.sender == case.checker and carrier.place is None
        if not (is_part_of_reaction and is_dead_letter(carrier.message, traffic)):
            yield f"the wrong value also went to {carrier.receiver}, in {carrier.message.identity}"


def unread_copy(case: FlipCase) -> Reasons:
    """A database on the way got more copies than the service reads from it."""
    for write in case.way:
        if not is_lasting_write(write.message):
            continue
        copies = sum(carrier.receiver == write.receiver for carrier in case.way)
        reads = [carrier for carrier in case.way if carrier.sender == write.receiver]
        read_places = {read.place and read.place.key for read in reads}
        is_refused = _is_refused_by_database(write.message, case.flip.run.messages)
        if copies > len(read_places) and not is_refused:
            yield f"{write.message.identity} also stored it in a place that it does not read"


def other_reader(case: FlipCase) -> Reasons:
    """The wrong value stays in a database from which another service usually reads it."""
    for write in case.way:
        if write.receiver == case.checker or not is_to_database(write.message):
            continue
        for read in case.flip.trail.missing:
            if read.sender == write.receiver and has_same_target(read.sent, write.message):
                yield f"it stays in {write.receiver}, where {read.receiver} reads it, too"


def refusal_ignored(case: FlipCase) -> Reasons:
    """A service on the way asked the checker, and then reported success."""
    if not any(arrival.message.direction is Direction.UP for arrival in case.arrivals):
        return
    for carrier in case.way:
        # A store or a broker confirms data whatever its reader does with it.
        is_service = carrier.message.protocol.role is ServerRole.SERVICE
        if carrier.receiver == case.checker or not is_service:
            continue
        replies = replies_to(carrier.message, case.flip.run.messages)
        has_answered_later = bool(replies) and replies[-1].at > _arrival_time(case)
        if has_answered_later and not any(map(refusal_in, replies)):
            yield f"{carrier.receiver} accepted {carrier.message.identity} all the same"


def used_before_check(case: FlipCase) -> Reasons:
    """A service sent something unusual between the flip and the check."""
    flip = case.flip
    changed = {spot.kind for spot in flip.changes} - case.carrying_kinds
    arrived_at = _arrival_time(case)
    for message in flip.run.messages:
        if not flip.finder.flipped.at < message.at < arrived_at or is_setup(message):
            continue
        kind = kind_of(message)
        is_unusual = kind in changed or kind not in flip.memory.baseline.kinds
        if is_unusual and kind.sender in flip.trail.holders:
            yield f"{message.identity} had changed before that"


def _arrival_time(case: FlipCase) -> float:
    times = (arrival.message.at for arrival in case.arrivals)
    return min(times, default=case.flip.finder.flipped.at)


def job_unacknowledged(case: FlipCase) -> Reasons:
    """The damaged job will be delivered again, perhaps to code without a check."""
    for carrier in case.way:
        if not is_hand_over(carrier.message):
            continue
        link = (case.checker, carrier.receiver)
        later = [message for message in case.flip.run.messages if message.at > carrier.message.at]
        is_usual = _acknowledges(link, case.flip.memory.baseline.messages)
        if is_usual and not _acknowledges(link, later):
            yield f"the job stays unacknowledged in {carrier.receiver}, and may be used later"


def _acknowledges(ends: tuple[str, str], messages: Iterable[CapturedMessage]) -> bool:
    return any(ends_of(message) == ends and is_acknowledgement(message) for message in messages)


def depends_on_value(case: FlipCase) -> Reasons:
    """Only some wrong values cause a request. A refusal is the same for all."""
    for sign, words in case.signs.items():
        if sign.type is not SignType.REQUEST or sign.service == TEST:
            continue
        is_selective = case.place.sign_counts[sign] < len(case.place.flips)
        if is_selective and not case.flip.memory.usual_signs[sign]:
            yield f"{sign.service} {words} only for some wrong values"


def error_text_varies(case: FlipCase) -> Reasons:
    """What reads like an error differs with each wrong value, and the witness did not cause it."""
    if case.facts is None or case.facts.witness is None:
        return
    witness = case.facts.witness
    for spot in case.flip.changes:
        is_explained = spot in witness.changes or spot.kind in case.carrying_kinds
        if case.place.varies(spot) and not case.place.is_computed(spot) and not is_explained:
            yield f"{spot} may be computed from the wrong value"
    for service in case.flip.changed_states:
        if case.place.varies(service) and service not in witness.changed_states:
            yield f"the state of {service} may be computed from the wrong value"


# -- reactions without a witness -------------------------------------------------------------------


def command_failed(case: FlipCase) -> Reasons:
    """The command failed, and nothing tells a check in it from an assertion."""
    failure = case.flip.run.failure
    if failure is None or not (case.may_be_refused_in_command or case.checker == TEST):
        return
    if case.flip.run.hung:
        yield "the command hung"
    words = gate.quote(failure.what)
    yield f'the command failed ("{words}"), which may be a check or the test itself'


def no_witness(case: FlipCase) -> Reasons:
    """A service stopped the wrong value, but it may only know the right one."""
    if case.checker == TEST:
        yield from command_failed(case)
    if case.reaction is None or not case.is_stopped:
        return
    words = case.reaction.words
    if case.is_refused:
        yield f'{case.checker} refused it ("{words}"), perhaps by a rule of the business'
    else:
        yield f'{case.checker} reacted ("{words}"), and went on with the right value'


def only_complained(case: FlipCase) -> Reasons:
    """A service complained, and nothing shows whether it went on."""
    if case.reaction is not None:
        words = case.reaction.words
        yield f'{case.checker} complained ("{words}"), but may still use the value; add a `state`'
