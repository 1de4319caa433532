"""What a request does, and how it was answered.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache

from straybit.capture.messages import CapturedMessage, is_setup
from straybit.capture.recording import generalise
from straybit.capture.run_index import index_of
from straybit.capture.unread import UNKNOWN_WIRE
from straybit.experiment.wire_evidence import error_in
from straybit.targets.compose.traffic import link_ends
from straybit_faults.wire import Direction

MAX_OPEN_REQUESTS = 8
"""Number of requests that a service is assumed to answer at the same time."""

MAX_REMEMBERED_NAMES = 16_384

DATABASE_WIRES = frozenset({"postgres", "mysql", "mongodb", "resp", "memcached"})

_READS = re.compile(
    r"select|show|explain|head|options|find|aggregate|count|distinct|exists|keys|sismember"
    r"|[hm]?gets?|h?scan|hmget|hgetall|hexists|z(?:rev)?range\w*|zscore|lindex|lrange",
    re.IGNORECASE,
)
_REMOVALS = re.compile(r"[lsz]rem|[hx]?del|unlink|xack", re.IGNORECASE)
_HAND_OVERS = re.compile(r"[lr]pushx?|s?publish|xadd|notify", re.IGNORECASE)
"""Commands that give a value to another client of the database."""

_FETCHES = re.compile(r"b?[lr]pop|b?l?mpop|b?rpoplpush|b?lmove|b?zpopm..|xreadgroup", re.IGNORECASE)

_TRANSACTION_VERBS = frozenset({"BEGIN", "START", "COMMIT", "ROLLBACK"})

_AMQP_METHOD = slice(7, 11)
_AMQP_REJECT = b"\0\x3c\0\x5a"
_NATS_POSTPONEMENT = re.compile(rb"-NAK|\+WPI")

_PAGE_ASSET = re.compile(r"GET [^?]*\.(?:m?js|css|woff2?|ttf|otf|eot|(?:js|css)\.map)(?:\?|$)")
_DEAD_LETTERS = re.compile(
    r"dead(?!line)|dlq|dlx|reject|fail(?!over|safe)|error|invalid|quarantin|poison|corrupt|damaged"
    r"|\bbad(?!ge)|parked|sentry|/envelope",
    re.I,
)

_ERROR_MEMBER = re.compile(r"errors?(?:\..*)?", re.IGNORECASE)
_RESULT_MEMBER = re.compile(r"(?!request|trace|correlation|error)(?:\w+_id|[a-z]+Id)|id|data\..*")
"""An error beside one of these only warns, or is data itself."""
_STATUS_MEMBER = re.compile(r"status|result", re.IGNORECASE)
_FAILED_STATUS = re.compile(r"error|fail\w*|reject\w*|refused|invalid", re.IGNORECASE)
_NOT_OK = re.compile(rb'\{(?:[^{\[]*,)?\s*"(?:ok|success)"\s*:\s*false')

_TOKEN = re.compile(r"(?<![\w-])(?=[\w-]*[A-Z]{2})(?=[\w-]*[a-z])(?:(?<==)[\w-]{16,}|[\w-]{32,})")
"""An id in Base64, which may have no digit, and may begin or end with a separator."""


@lru_cache(maxsize=MAX_REMEMBERED_NAMES)
def general_name(identity: str) -> str:
    """Return an identity with `*` for its ids and tokens."""
    return generalise(_TOKEN.sub("0", identity))


def verb_of(message: CapturedMessage) -> str:
    """Return the command of a request or of its reply, such as INSERT or POST."""
    return message.identity.partition(" ")[0]


def target_of(message: CapturedMessage) -> str:
    """Return the table or the key that a message is about."""
    return message.identity.rpartition(" ")[2]


def has_same_target(one: CapturedMessage, other: CapturedMessage) -> bool:
    """Return whether two messages are about the same table, or the same kind of key."""
    return generalise(f"_ {target_of(one)}") == generalise(f"_ {target_of(other)}")


def is_lookup(message: CapturedMessage) -> bool:
    """Return whether a message is a request that only reads."""
    return message.direction is Direction.UP and _READS.fullmatch(verb_of(message)) is not None


def is_removal(message: CapturedMessage) -> bool:
    """Return whether a request names data only to remove it, as a consumer does with a job."""
    return is_to_database(message) and _REMOVALS.fullmatch(verb_of(message)) is not None


def is_to_database(message: CapturedMessage) -> bool:
    """Return whether a message is a request to a database."""
    return message.direction is Direction.UP and message.wire in DATABASE_WIRES


def is_hand_over(message: CapturedMessage) -> bool:
    """Return whether a request puts data into a queue, for a consumer to fetch."""
    if is_to_database(message):
        return _HAND_OVERS.fullmatch(verb_of(message)) is not None
    return message.direction is Direction.UP and message.wire in ("amqp", "nats")


def is_fetch(message: CapturedMessage) -> bool:
    """Return whether a message asks a queue for its next item, or answers such a request."""
    return _FETCHES.fullmatch(verb_of(message)) is not None


def is_acknowledgement(message: CapturedMessage) -> bool:
    """Return whether a consumer tells its queue that it has finished a job, or refuses it."""
    if message.direction is not Direction.UP:
        return False
    if message.wire == "amqp":
        method = message.data[_AMQP_METHOD] if message.kind == "method" else b""
        return message.kind in ("ack", "nack") or method == _AMQP_REJECT
    if message.wire == "nats":
        is_postponed = _NATS_POSTPONEMENT.search(message.data) is not None
        return target_of(message) == "acknowledgement" and not is_postponed
    return is_removal(message)


def may_store_data(message: CapturedMessage) -> bool:
    """Return whether a message may give its receiver new data to keep."""
    if not is_to_database(message):
        return True
    is_transaction = verb_of(message).upper() in _TRANSACTION_VERBS
    return not (is_setup(message) or is_lookup(message) or is_removal(message) or is_transaction)


def is_lasting_write(message: CapturedMessage) -> bool:
    """Return whether a request stores data in a database, where it stays after it was read."""
    is_passing = is_lookup(message) or is_hand_over(message) or is_removal(message)
    return is_to_database(message) and not is_passing


def is_page_asset(message: CapturedMessage) -> bool:
    """Return whether a message asks for a script, a style sheet or a font, or delivers one."""
    return _PAGE_ASSET.match(message.identity) is not None


def is_dead_letter(message: CapturedMessage) -> bool:
    """Return whether the name of a request says that it puts damaged data aside."""
    return message.direction is Direction.UP and _DEAD_LETTERS.search(message.identity) is not None


def replies_to(request: CapturedMessage, run: Sequence[CapturedMessage]) -> list[CapturedMessage]:
    """Return the messages that answer a request."""
    replies: list[CapturedMessage] = []
    if request.direction is not Direction.UP:
        return replies
    for message in index_of(run).later_on_connection(request):
        if message.direction is Direction.UP:
            if replies:
                break
        elif message.identity == request.identity:
            replies.append(message)
    return replies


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


def is_rolled_back(request: CapturedMessage, run: Sequence[CapturedMessage]) -> bool:
    """Return whether the transaction of a request was undone, or could not be committed."""
    for message in index_of(run).later_on_connection(request):
        verb = verb_of(message).upper()
        if message.direction is Direction.UP and verb == "ROLLBACK" and not _is_partial(message):
            return True
        if message.direction is Direction.UP and verb == "COMMIT":
            return any(map(error_in, replies_to(message, run)))
    return False


def _is_partial(rollback: CapturedMessage) -> bool:
    """Return whether a rollback only goes back to a savepoint."""
    return re.search(rb"(?i)rollback\s+(?:work\s+)?to\b", rollback.data) is not None


def refusal_in(message: CapturedMessage) -> str:
    """Describe the error that a reply reports; return an empty string if there is none."""
    if is_setup(message):
        return ""
    if code := error_in(message):
        is_status = message.wire == "http1" and code.isdigit()
        return f"rejected with HTTP {code}" if is_status else f"rejected with {code}"
    if _has_error_in_body(message):
        return "replied with an error"
    return ""


def _has_error_in_body(message: CapturedMessage) -> bool:
    """Return whether an HTTP reply reports an error despite its status, as GraphQL does."""
    if message.direction is Direction.UP or message.wire not in ("http1", "http2"):
        return False
    members = [leaf for leaf in message.leaves if leaf.path.count("/") == 1]
    has_result = any(_RESULT_MEMBER.fullmatch(leaf.name) for leaf in members)
    if has_result or message.data.startswith((b"HTTP/1.1 201", b"HTTP/1.0 201")):
        return False
    for leaf in members:
        if _ERROR_MEMBER.fullmatch(leaf.name) and leaf.text not in ("", "0"):
            return True
        if _STATUS_MEMBER.fullmatch(leaf.name) and _FAILED_STATUS.fullmatch(leaf.text):
            return True
    body = message.field("body")
    return body is not None and _NOT_OK.match(message.data, body.at) is not None


def status_of(replies: Sequence[CapturedMessage]) -> bytes:
    """Return what is the same in all answers with one meaning, such as the class of an HTTP status.

    In an unknown protocol, that is the answer without its digits.
    """
    if not replies:
        return b""
    final = replies[-1]
    if final.wire == UNKNOWN_WIRE:
        return re.sub(rb"\d+", b"0", b"".join(reply.data for reply in replies))
    status = final.field("status") if final.wire == "http1" else None
    return b"" if status is None else final.data[status.at : status.at + 1]
