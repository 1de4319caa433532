"""The calls in a run: requests with their replies, and work that a consumer is given.

A fault is aimed at one message, but a statement or a job often takes several.
This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import NamedTuple

from straybit.capture.messages import CapturedMessage, is_setup
from straybit.targets.compose.conversation import (
    DATABASE_WIRES,
    general_name,
    is_fetch,
    is_lookup,
    replies_to,
    verb_of,
)
from straybit.targets.compose.traffic import link_ends
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

MAX_EMPTY_REPLY = 8
"""Size in bytes of the longest reply with which Redis says that a queue is empty."""

_PUSHED_KINDS = frozenset({"deliver", "get_ok", "delivery", "push"})
_PREPARING_KINDS = frozenset({"parse", "describe", "sync", "flush", "close", "prepare"})
_DECLARING_KINDS = frozenset({"method", "declare", "bind", "consume"})
"""What AMQP clients send before they publish or consume."""
_BRACKETS = frozenset(
    {"BEGIN", "START", "MULTI", "EXEC", "WATCH", "UNWATCH", "SAVEPOINT", "RELEASE", "ROLLBACK"}
    | {"DEALLOCATE", "DISCARD", "RESET", "PING", "INFO", "COMMAND", "CONFIG", "TIME", "QUIT"}
    | {"SUBSCRIBE", "UNSUBSCRIBE", "PSUBSCRIBE", "PUNSUBSCRIBE", "SCRIPT"}
)
"""Commands that only stand around others, or that are about the server."""
_READS = re.compile(
    r"/[\w.]+/(?:Get|List|Find|Search|Check|Watch)"
    r"|(?i:[lx]range|lindex|[lxh]len|p?ttl|type|[sz]card|smembers|zcount|hkeys|hvals)\b"
)
"""Reads that `is_lookup` does not know: gRPC methods by their names, and more of Redis."""
_HEALTH_CHECK = re.compile(r"/(?:health\w*|ready\w*|live(?:z|ness)|ping|metrics)\b|Health/")


class CallKey(NamedTuple):
    """What equal calls of two runs have in common.

    `after` is the last write of a transaction, if the call commits one.
    """

    link: str
    name: str
    after: str = ""
    is_delivery: bool = False

    @property
    def caller(self) -> str:
        """The service that opened the connection."""
        return link_ends(self.link)[0]

    @property
    def callee(self) -> str:
        """The service that accepted the connection."""
        return link_ends(self.link)[1]


@dataclass(frozen=True)
class CapturedCall:
    """One call. A delivery has only `replies`, whose size is at least `min_size`."""

    key: CallKey
    requests: tuple[CapturedMessage, ...]
    replies: tuple[CapturedMessage, ...]
    min_size: int = 0

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """All messages of the call."""
        return self.requests + self.replies

    @property
    def is_write(self) -> bool:
        """Whether the call may change something. A delivery takes work out of a queue."""
        if self.key.is_delivery or self.key.after:
            return True
        return _is_write(self.requests[0])


class BackgroundTraffic:
    """What services send while no test runs."""

    def __init__(self, idle: Sequence[CapturedMessage]) -> None:
        self._sizes: dict[tuple[str, str, str], int] = defaultdict(int)
        self._polls = {(message.link, general_name(message.identity)) for message in idle}
        for message in idle:
            key = (message.link, general_name(message.identity), message.kind)
            self._sizes[key] = max(self._sizes[key], len(message.data))
        self.keys = frozenset(call.key for call in _requests_in(idle))

    def largest_empty_reply(self, reply: CapturedMessage) -> int | None:
        """Return the size of the reply to a poll that brings nothing; None if this is no poll."""
        name = general_name(reply.identity)
        if is_fetch(reply):
            return MAX_EMPTY_REPLY
        if (reply.link, name) not in self._polls or _HEALTH_CHECK.search(name):
            return None
        return self._sizes[reply.link, name, reply.kind]

    def has(self, call: CapturedCall) -> bool:
        """Return whether a request is a poll, a heartbeat or a health check."""
        is_poll = is_fetch(call.requests[0])
        is_health_check = not call.is_write and _HEALTH_CHECK.search(call.key.name) is not None
        return is_poll or is_health_check or call.key in self.keys


def calls_in(run: Sequence[CapturedMessage], background: BackgroundTraffic) -> list[CapturedCall]:
    """Return the calls that a test has caused, in chronological order."""
    calls = [call for call in _requests_in(run) if not background.has(call)]
    for messages in _connections(run):
        calls += _deliveries(messages, background)
    return sorted(calls, key=lambda call: call.messages[0].at)


def find_hit(calls: Sequence[CapturedCall], receipt: Receipt) -> CapturedCall | None:
    """Return the call with the message that a receipt is about."""
    sent = receipt.sent or 0.0
    place = (receipt.proxy, receipt.direction, receipt.message, receipt.offset)
    name = general_name(receipt.identity or "")
    distances = {}
    for index, call in enumerate(calls):
        for message in call.messages:
            if (message.link, message.direction, message.kind, message.offset) == place:
                distances[index] = abs(message.at - sent)
        # A reply is not captured if the connection was closed before its end.
        is_unanswered = receipt.direction is Direction.DOWN and not call.replies
        if is_unanswered and call.key[:2] == (receipt.proxy, name):
            distances[index] = abs(call.requests[-1].at - sent)
    # Each new connection has a message at offset 0, so a retry may stand in the same place.
    nearest = min(distances, key=distances.__getitem__, default=None)
    if receipt.direction is Direction.UP and nearest is None:
        return _incomplete_call(receipt)
    return None if nearest is None else calls[nearest]


def _incomplete_call(receipt: Receipt) -> CapturedCall | None:
    """Return an HTTP request whose connection was closed before its body came."""
    if receipt.message != "request" or receipt.identity is None:
        return None
    request = CapturedMessage(
        link=receipt.proxy,
        wire="http1",
        connection=receipt.connection,
        direction=Direction.UP,
        kind="request",
        identity=receipt.identity,
        data=b"",
        fields=(),
        at=receipt.sent or 0.0,
    )
    return CapturedCall(CallKey(receipt.proxy, general_name(receipt.identity)), (request,), ())


def _connections(run: Iterable[CapturedMessage]) -> Iterable[list[CapturedMessage]]:
    connections = defaultdict(list)
    for message in run:
        is_declaration = message.wire == "amqp" and message.kind in _DECLARING_KINDS
        if not is_setup(message) and not is_declaration:
            connections[message.link, message.connection].append(message)
    return connections.values()


def _bursts(messages: Sequence[CapturedMessage]) -> Iterator[tuple[int, list[CapturedMessage]]]:
    """Yield what one side sends at once, with the index of the next message.

    A database gets the commands of a pipeline at once.
    """

    def burst_of(message: CapturedMessage) -> tuple[Direction, str]:
        return message.direction, "" if message.wire in DATABASE_WIRES else message.identity

    end = 0
    for _, group in groupby(messages, burst_of):
        burst = list(group)
        end += len(burst)
        yield end, burst


def _requests_in(run: Iterable[CapturedMessage]) -> Iterator[CapturedCall]:
    for messages in _connections(run):
        last_write = ""
        for end, burst in _bursts(messages):
            if burst[0].direction is Direction.DOWN:
                continue
            main = _main_request(burst)
            if main is None:
                if any(verb_of(message).upper() in ("BEGIN", "ROLLBACK") for message in burst):
                    last_write = ""
                continue
            name = general_name(main.identity)
            is_commit = verb_of(main).upper() == "COMMIT"
            if last_write or not is_commit:  # it does not matter whether a read is committed
                key = CallKey(main.link, name, last_write if is_commit else "")
                requests = tuple(one for one in burst if one.identity == main.identity)
                yield CapturedCall(key, requests, _replies(main, messages[end:]))
            if _is_write(main):
                last_write = "" if is_commit else name


def _main_request(burst: Sequence[CapturedMessage]) -> CapturedMessage | None:
    """Return the first write of a burst, or else its first read."""
    requests = [
        message
        for message in burst
        if message.kind not in _PREPARING_KINDS and verb_of(message).upper() not in _BRACKETS
    ]
    return next(filter(_is_write, requests), next(iter(requests), None))


def _is_write(request: CapturedMessage) -> bool:
    return not is_lookup(request) and not _READS.match(request.identity)


def _replies(
    request: CapturedMessage, later: Sequence[CapturedMessage]
) -> tuple[CapturedMessage, ...]:
    if request.kind == "publish":  # a broker's confirmation does not have the request's name
        return tuple(
            message for message in later[:1] if message.kind == "ack" and _is_down(message)
        )
    return tuple(replies_to(request, later))


def _is_down(message: CapturedMessage) -> bool:
    return message.direction is Direction.DOWN


def _deliveries(
    messages: Sequence[CapturedMessage], background: BackgroundTraffic
) -> Iterator[CapturedCall]:
    for _, burst in _bursts(messages):
        first = burst[0]
        if not _is_down(first) or verb_of(first).upper() in _BRACKETS:
            continue
        if first.kind in _PUSHED_KINDS:
            key = CallKey(first.link, general_name(first.identity), is_delivery=True)
            yield CapturedCall(key, (), tuple(burst))
            continue
        for reply in burst:
            empty_size = background.largest_empty_reply(reply)
            if empty_size is not None and len(reply.data) > empty_size:
                key = CallKey(reply.link, general_name(reply.identity), is_delivery=True)
                yield CapturedCall(key, (), (reply,), min_size=empty_size + 1)
                break
