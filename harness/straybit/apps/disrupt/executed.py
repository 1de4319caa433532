"""Find the writes that servers have executed, in one capture after another.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.engine.capture.calls import CapturedCall, CapturedTransaction, ReplyStatus
from straybit.engine.capture.long_bodies import BODY, body_size
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.run_index import RunIndex
from straybit_faults.operation import OperationKind, TransactionStatus

MAX_UNDECIDED_MESSAGES = 10_000

_NO_WORK = (OperationKind.COMMIT, OperationKind.FETCH, OperationKind.DELIVER)


class ExecutedWrites:
    """Keeps the transactions that are still open at the end of a capture."""

    def __init__(self) -> None:
        self._undecided: list[CapturedMessage] = []

    def add(self, messages: Sequence[CapturedMessage]) -> list[tuple[CapturedCall, float]]:
        """Return each write that has become final, and when. A missing reply counts as success."""
        index = RunIndex([*self._undecided[-MAX_UNDECIDED_MESSAGES:], *messages])
        self._undecided = []
        writes: list[tuple[CapturedCall, float]] = []
        for connection in index.connections():
            for transaction in dict.fromkeys(connection.transactions.values()):
                if _is_open(transaction):
                    for call in transaction.calls:
                        self._undecided += call.requests + call.replies
                elif not transaction.is_rolled_back:
                    writes += _writes_of(transaction)
        for call, _ in writes:
            if _awaits_body(call):
                self._undecided += call.requests + call.replies
        final = [(call, at) for call, at in writes if not _awaits_body(call)]
        return sorted(final, key=lambda write: write[1])


def _awaits_body(call: CapturedCall) -> bool:
    """Return whether a request has announced a body, and has neither begun it nor got a result."""
    lacks_body = body_size(call.head) > 0 and not call.head.content_of(BODY)
    return lacks_body and all(reply.part.is_optional for reply in call.replies)


def _is_open(transaction: CapturedTransaction) -> bool:
    calls = transaction.calls
    if calls[-1].operation.kind in (OperationKind.COMMIT, OperationKind.ROLLBACK):
        return False
    replies = (reply for call in reversed(calls) for reply in reversed(call.replies))
    status = next(filter(None, (reply.protocol.transaction(reply) for reply in replies)), None)
    if status is None:
        return calls[0].operation.kind is OperationKind.BEGIN
    return status is not TransactionStatus.IDLE


def _writes_of(transaction: CapturedTransaction) -> Iterator[tuple[CapturedCall, float]]:
    last = transaction.calls[-1]
    has_commit = last.operation.kind is OperationKind.COMMIT
    for call in transaction.calls:
        kind = call.operation.kind
        if kind.may_write and kind not in _NO_WORK and call.status is not ReplyStatus.ERROR:
            yield call, (last if has_commit else call).head.at
