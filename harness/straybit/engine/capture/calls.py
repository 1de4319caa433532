"""Pair the messages of a connection into calls, and group the calls into transactions.

Theory of operation.
The wire says where each message belongs (`CallPart`), so this module knows no protocol.
A capture may begin or end in the middle of a call, and many requests are never answered.
So a call may lack its replies, or its requests. Every message is in exactly one call.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property

from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.replies import error_in
from straybit_faults.operation import CallPart, OperationKind, TransactionStatus, WireOperation
from straybit_faults.wire import Direction


class ReplyStatus(Enum):
    """How a call was answered, according to its protocol."""

    SUCCESS = auto()
    ERROR = auto()
    EMPTY = auto()
    MISSING = auto()


@dataclass(eq=False)
class CapturedCall:
    """A request and its whole reply, each of any number of messages. A delivery has only `replies`.

    The calls of a connection that were sent without a reply between them have the same `pipeline`.
    """

    pipeline: int
    requests: list[CapturedMessage] = field(default_factory=list)
    replies: list[CapturedMessage] = field(default_factory=list)

    @cached_property
    def head(self) -> CapturedMessage:
        """The message that says what the call does. Statements of one name may differ in that."""
        if not self.requests:
            return self.replies[0]
        requests = without_optional(self.requests)
        writes = (request for request in requests if request.operation.kind.may_write)
        return next(writes, requests[0])

    @property
    def operation(self) -> WireOperation:
        """What the call does. To prepare a statement without running it is set-up."""
        if self.head.part.is_optional:
            return WireOperation(OperationKind.SETUP, self.head.operation.resource)
        return self.head.operation

    @property
    def status(self) -> ReplyStatus:
        """How the call was answered."""
        if not self.replies:
            return ReplyStatus.MISSING
        if any(map(error_in, self.replies)):
            return ReplyStatus.ERROR
        if all(reply.is_empty for reply in self.replies):
            return ReplyStatus.EMPTY
        return ReplyStatus.SUCCESS


@dataclass(eq=False)
class CapturedTransaction:
    """The calls that one commit or rollback decides about, including that call."""

    calls: list[CapturedCall] = field(default_factory=list)
    is_rolled_back: bool = False


def without_optional(messages: Sequence[CapturedMessage]) -> Sequence[CapturedMessage]:
    """Return those messages that equal calls have as well, or all if there are no such."""
    return [message for message in messages if not message.part.is_optional] or messages


def pair_messages(messages: Iterable[CapturedMessage]) -> list[CapturedCall]:
    """Return the calls of one connection, given its messages in their order."""
    pairing = Pairing()
    for message in messages:
        pairing.add(message)
    return pairing.calls


class Pairing:
    """The calls of one connection so far."""

    def __init__(self) -> None:
        self.calls: list[CapturedCall] = []
        self._pipeline = 0
        self._latest: dict[Hashable, CapturedCall] = {}
        self._waiting: dict[Hashable, deque[CapturedCall]] = defaultdict(deque)
        self._deliveries: dict[Hashable, CapturedCall] = {}

    def add(self, message: CapturedMessage) -> None:
        """Put the next message into its call."""
        key = message.identity if message.part.key is None else message.part.key
        if message.direction is Direction.UP:
            self._add_request(message, key)
            return
        if message.operation.kind is OperationKind.DELIVER:
            self._add_delivery(message, key)
        else:
            self._add_reply(message, key)
        if not is_setup(message):  # a heartbeat may come at any time
            self._pipeline += 1

    def _add_request(self, request: CapturedMessage, key: Hashable) -> None:
        call = self._latest.get(key)
        if call is None or not self._joins(request, call):
            call = self._latest[key] = self._new_call()
            if request.part.awaits_reply:
                self._waiting[key].append(call)
        call.requests.append(request)

    def _joins(self, request: CapturedMessage, call: CapturedCall) -> bool:
        if request.part.begins or call.replies:
            return False
        return request.part.continues or call.pipeline == self._pipeline or call is self.calls[-1]

    def _add_reply(self, reply: CapturedMessage, key: Hashable) -> None:
        if waiting := self._waiting.get(key):
            call = waiting.popleft() if reply.part.ends_reply else waiting[0]
        elif self._answers_last_request(reply):
            call = self.calls[-1]
        elif key in self._latest:
            call = self._latest[key]
        else:
            call = self._latest[key] = self._new_call()
        call.replies.append(reply)
        if reply.part.ends_reply and self._latest.get(key) is call:
            del self._latest[key]

    def _answers_last_request(self, reply: CapturedMessage) -> bool:
        """Return whether a reply of which its wire says nothing directly follows a request."""
        is_anonymous = reply.identity == reply.kind and reply.part == CallPart()
        is_due = bool(self.calls) and not self.calls[-1].replies
        return is_anonymous and is_due and not is_setup(reply)

    def _add_delivery(self, message: CapturedMessage, key: Hashable) -> None:
        if not message.part.continues or key not in self._deliveries:
            self._deliveries[key] = self._new_call()
        self._deliveries[key].replies.append(message)

    def _new_call(self) -> CapturedCall:
        self.calls.append(CapturedCall(self._pipeline))
        return self.calls[-1]


def group_transactions(calls: Iterable[CapturedCall]) -> dict[CapturedCall, CapturedTransaction]:
    """Return the transaction of each call with a request, given the calls of one connection.

    A transaction needs no BEGIN: without autocommit, MySQL opens one by itself.
    """
    transactions = {}
    current = CapturedTransaction()
    is_open = False
    for call in calls:
        if not call.requests:
            continue
        kind = call.operation.kind
        if kind is OperationKind.BEGIN and not is_open:
            current = CapturedTransaction()
        current.calls.append(call)
        transactions[call] = current

        statuses = _transaction_statuses(call)
        if kind is OperationKind.COMMIT:
            current.is_rolled_back = TransactionStatus.FAILED in statuses
        elif kind is OperationKind.ROLLBACK:
            current.is_rolled_back = call.status is not ReplyStatus.ERROR
        elif statuses[-1:] != [TransactionStatus.IDLE]:
            is_open |= TransactionStatus.OPEN in statuses
            continue
        current = CapturedTransaction()
        is_open = False
    return transactions


def _transaction_statuses(call: CapturedCall) -> list[TransactionStatus]:
    statuses = (reply.protocol.transaction(reply) for reply in call.replies)
    return [status for status in statuses if status is not None]
