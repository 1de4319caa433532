"""What a request means for a value in it, and for which other request it was sent.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.apps.follow.words import (
    DEAD_LETTERS,
)
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.recording import generalise
from straybit.engine.capture.replies import refusal_in
from straybit.engine.capture.run_index import index_of, replies_to
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.operation import OperationKind, ServerRole
from straybit_faults.wire import Direction

MAX_OPEN_REQUESTS = 8
"""Number of requests that a service is assumed to answer at the same time."""


_WRITES = (OperationKind.WRITE, OperationKind.UNKNOWN)


def has_same_target(one: CapturedMessage, other: CapturedMessage) -> bool:
    """Return whether two messages are about the same table, or the same kind of key."""
    return generalise(f"_ {one.operation.resource}") == generalise(f"_ {other.operation.resource}")


def asks_for(message: CapturedMessage, *kinds: OperationKind) -> bool:
    """Return whether a message is a request for one of these operations."""
    return message.direction is Direction.UP and message.operation.kind in kinds


def is_to_database(message: CapturedMessage) -> bool:
    """Return whether a message is a request to a database."""
    return message.direction is Direction.UP and message.protocol.role is ServerRole.STORE


def is_lookup(message: CapturedMessage) -> bool:
    """Return whether a message is a request that only reads."""
    return asks_for(message, OperationKind.READ)


def is_removal(message: CapturedMessage) -> bool:
    """Return whether a request names data only to remove it, as a consumer does with a job."""
    is_to_service = message.protocol.role is ServerRole.SERVICE
    return message.direction is Direction.UP and message.operation.removes and not is_to_service


def is_hand_over(message: CapturedMessage) -> bool:
    """Return whether a request may put data into a queue, for a consumer to fetch."""
    if message.protocol.role is ServerRole.BROKER and asks_for(message, OperationKind.UNKNOWN):
        return True
    return asks_for(message, OperationKind.PUBLISH)


def is_acknowledgement(message: CapturedMessage) -> bool:
    """Return whether a consumer tells its queue that it has finished a job, or refuses it."""
    return asks_for(message, OperationKind.ACKNOWLEDGE) or is_removal(message)


def is_write(message: CapturedMessage) -> bool:
    """Return whether a request gives data to a database or to a service."""
    is_posted = asks_for(message, OperationKind.WRITE) and not message.operation.removes
    return is_posted or is_lasting_write(message)


def is_lasting_write(message: CapturedMessage) -> bool:
    """Return whether a request stores data in a database, where it stays after it was read."""
    return is_to_database(message) and asks_for(message, *_WRITES) and not is_removal(message)


def only_selects(message: CapturedMessage) -> bool:
    """Return whether the values in a request only say which stored data it is about."""
    brings_data = is_lasting_write(message) or is_hand_over(message)
    return is_removal(message) or (is_to_database(message) and not brings_data)


def may_store_data(message: CapturedMessage) -> bool:
    """Return whether a message may give its receiver new data to keep. A fetch may move a job."""
    return not only_selects(message) or asks_for(message, OperationKind.FETCH)


def is_dead_letter(message: CapturedMessage, others: Iterable[CapturedMessage]) -> bool:
    """Return whether a request publishes to a queue that none of the `others` reads."""
    if not is_hand_over(message) or not DEAD_LETTERS.search(message.identity):
        return False
    reads = (OperationKind.FETCH, OperationKind.DELIVER)
    return not any(
        other.operation.kind in reads and has_same_target(other, message) for other in others
    )


def request_behind(message: CapturedMessage, run: Sequence[CapturedMessage]) -> str:
    """Return the name of the `open_request`, or ""."""
    request = open_request(message, run)
    return "" if request is None else general_name(request.identity)


def open_request(
    message: CapturedMessage, run: Sequence[CapturedMessage]
) -> CapturedMessage | None:
    """Return the request that the caller of a message's link was answering then, if any."""
    caller, _ = link_ends(message.link)
    index = index_of(run)
    links = [link for link in index.links if link_ends(link)[1] == caller]
    for request in index.requests_before(links, message.at, MAX_OPEN_REQUESTS):
        if any(reply.at > message.at for reply in replies_to(request, run)):
            return request
    return None


def refused_request(
    message: CapturedMessage, run: Sequence[CapturedMessage]
) -> CapturedMessage | None:
    """Return the request with which, or for which, a service got a message, if it refused that."""
    request = message if message.direction is Direction.UP else open_request(message, run)
    is_refused = request is not None and any(map(refusal_in, replies_to(request, run)))
    return request if is_refused else None
