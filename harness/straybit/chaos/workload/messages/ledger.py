"""The log of one topic's operations, and the messages that earlier trials and rounds have checked.

A broker may show those again at any time. They are left out of the log, unless they have moved.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterable

import msgspec

from straybit.chaos.history.operations import LoggedMessage, Operation, Receive, Send
from straybit.chaos.workload.connections.broker import Message, Position, Topics
from straybit.chaos.workload.recorder import OperationLog
from straybit.chaos.workload.values import key_of_message, split_key
from straybit.quoting import gate

MAX_QUOTED_BYTES = 40


class MessageLedger:
    """The log of the workload's requests to a broker's topic, and the status of each message.

    It knows which messages no consumer has got, and which an earlier storm round has checked.
    Hold `lock` from a call of `unsettled` until its result is in the request log, `log`.
    """

    def __init__(self, topics: Topics) -> None:
        self.log = OperationLog()
        self.lock = threading.RLock()
        self.settled: dict[str, Operation] = {}
        """For each message that an earlier storm round has checked, the request that sent it."""
        self.awaited: set[str] = set()
        """The acknowledged keys that no consumer has got."""
        self._delivered: set[str] = set()
        self._strays = topics.strays
        self._earlier_runs = frozenset(topics.runs)
        self._earlier_strays = frozenset(topics.strays)

    def name(self, messages: Iterable[Message]) -> list[LoggedMessage]:
        """Convert a broker's messages into entries of the request log.

        Messages of earlier trials are left out.
        """
        named = []
        for value, position in messages:
            key = key_of_message(value)
            if key is None and value not in self._earlier_strays:
                self._strays.add(value)
                named.append(at_position(_quote(value), position))
            elif key is not None and split_key(key)[0] not in self._earlier_runs:
                named.append(at_position(sys.intern(key), position))
        return named

    def unsettled(self, messages: Iterable[LoggedMessage]) -> list[LoggedMessage]:
        """Filter a broker's messages, and keep those that no earlier storm round has checked.

        A checked message that is now at another offset is returned, too, and is checked again.
        """
        own = []
        for message in messages:
            send = self.settled.get(message.key)
            if send is not None and _has_moved(message, send):
                self.reopen(send, was_read=True)
            if message.key not in self.settled:
                own.append(message)
        return own

    def note_acknowledged(self, keys: Iterable[str]) -> None:
        """Record that a broker has acknowledged these messages, so their delivery is expected.

        A delivery may come before the acknowledgement.
        """
        with self.lock:
            self.awaited.update(key for key in keys if key not in self._delivered)

    def note_delivered(self, messages: Iterable[LoggedMessage]) -> None:
        """Record that a consumer has received these messages, so they are no longer expected."""
        with self.lock:
            for message in messages:
                self._delivered.add(message.key)
                self.awaited.discard(message.key)

    def undelivered(self, keys: Iterable[str]) -> set[str]:
        """Return the keys of those given broker messages that no consumer has received yet.

        It does not matter whether the broker has acknowledged them.
        """
        with self.lock:
            return {key for key in keys if key not in self._delivered}

    def reopen(self, send: Operation, *, was_read: bool) -> None:
        """Put an earlier storm round's messages back into the request log, to recheck them."""
        with self.lock:
            request = Send(send.key, was_delivered=True, was_read=was_read)
            self.log.add(msgspec.structs.replace(send, request=request))
            for message in send.messages:
                del self.settled[message.key]

    def settle_until(self, event: int) -> None:
        """Drop a finished storm round's broker messages from the request log, as already checked.

        These are the messages whose sends ended before the event number `event`.
        A send stays in that log if any of its messages is undelivered. No read may be in progress.
        """
        with self.lock:
            operations = self.log.operations()
            for send in operations:
                if isinstance(send.request, Send) and 0 < send.completed < event:
                    self._settle(send)
            for delivery in operations:
                if isinstance(delivery.request, Receive) and delivery.messages:
                    rest = tuple(one for one in delivery.messages if one.key not in self.settled)
                    self.log.add(msgspec.structs.replace(delivery, messages=rest))
            self.log.retain(self._is_open)

    def _settle(self, send: Operation) -> None:
        keys = [message.key for message in send.messages]
        if self.awaited.isdisjoint(keys):
            self.settled.update(dict.fromkeys(keys, send))
            self._delivered.difference_update(keys)

    def _is_open(self, operation: Operation) -> bool:
        if isinstance(operation.request, Send):
            return operation.key not in self.settled
        return isinstance(operation.request, Receive) and bool(operation.messages)


def at_position(key: str, position: Position | None) -> LoggedMessage:
    """Return the record of a broker's message: its key, and its partition and offset if known."""
    return LoggedMessage(key) if position is None else LoggedMessage(key, *position)


def _has_moved(message: LoggedMessage, send: Operation) -> bool:
    """Return whether a broker now has a message at another offset than it reported on sending.

    This relies on the keys of a batch having consecutive numbers.
    """
    acknowledged = send.messages[split_key(message.key)[1] - split_key(send.key)[1]]
    return None not in (acknowledged.offset, message.offset) and acknowledged != message


def is_quoted(message: LoggedMessage) -> bool:
    """Return whether a broker's message has a value that straybit never sends, such as garbage."""
    return message.key[0] in "'\""


def _quote(value: bytes) -> str:
    text = gate.mask(value.decode(errors="backslashreplace"))
    return repr(text[:MAX_QUOTED_BYTES] + ("..." if len(text) > MAX_QUOTED_BYTES else ""))
