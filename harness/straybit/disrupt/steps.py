"""The steps of an order: the calls that a test has caused, and the jobs that consumers are given.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby
from typing import NamedTuple

from straybit.capture.calls import CapturedCall, CapturedTransaction, ReplyStatus
from straybit.capture.message_names import general_name
from straybit.capture.messages import CapturedMessage, is_setup
from straybit.capture.run_index import ConnectionCalls, index_of
from straybit.targets.compose.traffic import link_ends
from straybit_faults.operation import OperationKind, ServerRole, WireOperation
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

_WITHOUT_DATA = (OperationKind.SETUP, OperationKind.BEGIN, OperationKind.ROLLBACK)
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
class OrderStep:
    """A call that can be disrupted. A delivery has only `replies`, of at least `min_size` bytes.

    `aliases` are the keys that earlier versions may have given it.
    """

    key: CallKey
    operation: WireOperation
    requests: tuple[CapturedMessage, ...]
    replies: tuple[CapturedMessage, ...]
    min_size: int = 0
    aliases: frozenset[CallKey] = frozenset()

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """All messages of the call."""
        return self.requests + self.replies

    @property
    def is_write(self) -> bool:
        """Whether the call may change something. A delivery takes work out of a queue."""
        return self.key.is_delivery or self.operation.kind.may_write

    @property
    def is_likely_write(self) -> bool:
        """Whether the call may change something, and does not look like a read."""
        return self.key.is_delivery or (self.is_write and not self.operation.looks_like_read)

    def is_like(self, other: OrderStep) -> bool:
        """Return whether both have the same key, and both or neither may write."""
        return (self.key, self.is_write) == (other.key, other.is_write)


class BackgroundTraffic:
    """What services send while no test runs."""

    def __init__(self, idle: Sequence[CapturedMessage]) -> None:
        self._sizes: dict[tuple[str, str, str], int] = defaultdict(int)
        self._polls = {(message.link, general_name(message.identity)) for message in idle}
        for message in idle:
            key = (message.link, general_name(message.identity), message.kind)
            self._sizes[key] = max(self._sizes[key], len(message.data))
        steps = [step for calls in index_of(idle).connections() for step in _requests_on(calls)]
        self.keys = frozenset(step.key for step in steps)
        self._writes = frozenset(step.key for step in steps if step.is_write)

    def largest_idle_reply(self, reply: CapturedMessage) -> int | None:
        """Return the size of the reply to a poll that brings nothing; None if this is no poll."""
        name = general_name(reply.identity)
        if (reply.link, name) not in self._polls or _HEALTH_CHECK.search(name):
            return None
        return self._sizes[reply.link, name, reply.kind]

    def has(self, step: OrderStep) -> bool:
        """Return whether a request is a poll, a heartbeat or a health check."""
        if step.operation.kind is OperationKind.FETCH:
            return True
        if step.is_write:  # `SELECT charge(1999)` has the same name as a pool's `SELECT 1`
            return step.key in self._writes
        return step.key in self.keys or _HEALTH_CHECK.search(step.key.name) is not None


def steps_in(run: Sequence[CapturedMessage], background: BackgroundTraffic) -> list[OrderStep]:
    """Return the steps that a test has caused, in chronological order."""
    steps: list[OrderStep] = []
    for connection in index_of(run).connections():
        steps += (step for step in _requests_on(connection) if not background.has(step))
        steps += filter(None, (_delivery_in(call, background) for call in connection.calls))
    return sorted(steps, key=lambda step: step.messages[0].at)


def steps_with(key: CallKey, steps: Iterable[OrderStep]) -> list[OrderStep]:
    """Return the steps that have a key. If some of them may write, return only those."""
    matching = [step for step in steps if step.key == key]
    return [step for step in matching if step.is_write] or matching


def find_hit(calls: Sequence[OrderStep], receipt: Receipt, wire: str) -> OrderStep | None:
    """Return the call with the message that a receipt is about. `wire` is that of its toxic."""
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
        return _incomplete_call(receipt, wire)
    return None if nearest is None else calls[nearest]


def _incomplete_call(receipt: Receipt, wire: str) -> OrderStep | None:
    """Return an HTTP request whose connection was closed before its body came."""
    if receipt.message != "request" or receipt.identity is None:
        return None
    request = CapturedMessage(
        link=receipt.proxy,
        wire=wire,
        connection=receipt.connection,
        direction=Direction.UP,
        kind="request",
        identity=receipt.identity,
        data=b"",
        fields=(),
        at=receipt.sent or 0.0,
    )
    return OrderStep(_key_of(request), request.operation, (request,), ())


def _key_of(message: CapturedMessage) -> CallKey:
    return CallKey(message.link, general_name(message.identity))


def _requests_on(connection: ConnectionCalls) -> Iterator[OrderStep]:
    """Yield the requests on a connection. A pipeline to a store is one step."""
    calls = (call for call in connection.calls if call.requests)
    for _, pipeline in groupby(calls, lambda call: call.pipeline):
        candidates = (_request_in(call, connection.transactions[call]) for call in pipeline)
        steps = [step for step in candidates if step is not None]
        if len(steps) > 1 and steps[0].requests[0].protocol.role is ServerRole.STORE:
            yield _merge_pipeline(steps)
        else:
            yield from steps


def _merge_pipeline(steps: Sequence[OrderStep]) -> OrderStep:
    """Return the first write of a pipeline, or else its first read."""

    def rank(step: OrderStep) -> tuple[bool, ...]:
        return step.is_write, step.operation.kind is not OperationKind.FETCH, step.is_likely_write

    main = max(steps, key=rank)
    equal = [step for step in steps if step.requests[0].identity == main.requests[0].identity]
    return replace(
        main,
        requests=tuple(request for step in equal for request in step.requests),
        replies=tuple(reply for step in equal for reply in step.replies),
        aliases=main.aliases | {step.key for step in steps},
    )


def _request_in(call: CapturedCall, transaction: CapturedTransaction) -> OrderStep | None:
    """Return the step for a call with a request; None if no data depends on it."""
    if call.operation.kind in _WITHOUT_DATA:
        return None
    replies = tuple(reply for reply in call.replies if not is_setup(reply))
    step = OrderStep(_key_of(call.head), call.operation, tuple(call.requests), replies)
    if call.operation.kind is OperationKind.COMMIT:
        return _name_commit(step, transaction.calls[:-1])
    return step


def _name_commit(commit: OrderStep, earlier: Sequence[CapturedCall]) -> OrderStep | None:
    """Name a commit after the last write of its transaction; return None if that only read."""

    def key_after(call: CapturedCall) -> CallKey:
        return commit.key._replace(after=general_name(call.head.identity))

    writes = [call for call in earlier if call.operation.kind.may_write]
    if not writes:
        return None
    likely_writes = [call for call in writes if not call.operation.looks_like_read]
    last_write = (likely_writes or writes)[-1]
    return replace(
        commit,
        key=key_after(last_write),
        operation=WireOperation(OperationKind.COMMIT, looks_like_read=not likely_writes),
        aliases=frozenset({commit.key, *map(key_after, earlier[earlier.index(last_write) :])}),
    )


def _delivery_in(call: CapturedCall, background: BackgroundTraffic) -> OrderStep | None:
    """Return the step for the job that a call brings to its caller, if it brings one."""
    kind = call.operation.kind
    if kind in (*_WITHOUT_DATA, OperationKind.COMMIT) or not call.replies:
        return None
    if kind is OperationKind.DELIVER:
        return _delivery(call, call.replies)
    if kind is OperationKind.FETCH:
        return _delivery(call, call.replies) if call.status is ReplyStatus.SUCCESS else None
    # An application may also poll a table or a URL. Only its idle traffic shows what is empty.
    for reply in call.replies:
        idle_size = None if is_setup(reply) else background.largest_idle_reply(reply)
        if idle_size is not None and len(reply.data) > idle_size:
            return _delivery(call, [reply], min_size=idle_size + 1)
    return None


def _delivery(
    call: CapturedCall, replies: Sequence[CapturedMessage], *, min_size: int = 0
) -> OrderStep:
    key = _key_of(replies[0])
    return OrderStep(
        key._replace(is_delivery=True),
        call.operation,
        requests=(),
        replies=tuple(replies),
        min_size=min_size,
        aliases=frozenset({key}),
    )
