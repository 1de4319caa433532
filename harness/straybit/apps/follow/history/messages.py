"""Messages as a history stores them: with their decoded values, and with what their wire said.

Masked bytes may no longer parse, so nothing is derived from them again. This module does no I/O.
"""

from __future__ import annotations

from functools import cached_property

import msgspec

from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import error_in
from straybit_faults.about import ProtocolInfo
from straybit_faults.operation import CallPart, TransactionStatus, WireOperation
from straybit_faults.values import Leaf, about_wire
from straybit_faults.wire import Direction


class StoredCallPart(CallPart, frozen=True, kw_only=True, omit_defaults=True):
    """A `CallPart` whose key is a text."""

    key: str | None = None


class StoredMessage(CapturedMessage, frozen=True, kw_only=True, omit_defaults=True):
    """A message that answers from its own fields what a captured one asks its wire."""

    stored_leaves: tuple[Leaf, ...] = ()
    stored_operation: WireOperation = WireOperation()
    stored_part: StoredCallPart = StoredCallPart()
    http_status: str = ""
    transaction: TransactionStatus | None = None

    @classmethod
    def of(cls, message: CapturedMessage) -> StoredMessage:
        """Return a message with all that is known about it. It is not masked yet."""
        part = msgspec.structs.asdict(message.part)
        if message.part.key is not None:
            part["key"] = str(message.part.key)
        return cls(
            **{**msgspec.structs.asdict(message), "error": error_in(message)},
            stored_leaves=tuple(message.leaves),
            stored_operation=message.operation,
            stored_part=StoredCallPart(**part),
            http_status=message.protocol.http_status(message),
            transaction=_transaction_in(message),
        )

    @cached_property
    def leaves(self) -> list[Leaf]:
        """See CapturedMessage."""
        return list(self.stored_leaves)

    @cached_property
    def operation(self) -> WireOperation:
        """See CapturedMessage."""
        return self.stored_operation

    @cached_property
    def part(self) -> CallPart:
        """See CapturedMessage."""
        return CallPart(**msgspec.structs.asdict(self.stored_part))

    @cached_property
    def protocol(self) -> ProtocolInfo:
        """See CapturedMessage. Its functions only answer for this message."""
        return msgspec.structs.replace(
            about_wire(self.wire),
            error=lambda _: self.error,
            http_status=lambda _: self.http_status,
            transaction=lambda _: self.transaction,
        )


def _transaction_in(message: CapturedMessage) -> TransactionStatus | None:
    if message.direction is Direction.UP:
        return None
    return message.protocol.transaction(message)
