"""Removes the replies to duplicated requests, so that the client gets one reply per request.

The filter comes before the observers and the editor of the downstream direction.
They have seen each request once, and so they must see one reply.
To find where the extra reply begins, the filter reads ahead with a copy of the editor's reader.
To find where it ends, it uses a new conversation that consists of the duplicate alone.

A wire takes part if its parser of requests knows `unanswered`,
and its replies have the kind `reply` and come in the order of the requests.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from copy import deepcopy

from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.toxics import Next
from straybit_faults.wire import BaseWire, Message, Part
from straybit_faults.wires.adapters import unwrap


class ReplyFilter:
    """The extra replies that are due on one connection; `done` is called after the last."""

    next: Next

    def __init__(self, editor: Editor, wire: BaseWire, done: Callable[[], None]) -> None:
        self._editor = editor
        self._wire = wire
        self._done = done
        self._passed = 0  # number of replies that have begun to pass
        self._due: deque[tuple[int, bytes]] = deque()
        """For each extra reply, the number of replies that pass before it, and its request."""
        self._extra: _ExtraReply | None = None

    def expect(self, request: bytes, *, after: int) -> None:
        """Remove the reply to `request`, which comes `after` that many more replies."""
        self._due.append((self._passed + after, request))

    def push(self, data: memoryview) -> None:
        """Pass on all bytes that do not belong to an extra reply."""
        try:
            while self._due and len(data):
                data = self._pass_on(data) if self._extra is None else self._remove(data)
        except UnreadableError:  # the editor's reader reports it
            self._due.clear()
        if len(data):
            self.next.push(data)
        if not self._due:
            self._done()

    def end(self) -> None:
        """Pass on the end of the stream."""
        self.next.end()

    def _pass_on(self, data: memoryview) -> memoryview:
        """Pass on the bytes before the next extra reply, and return the rest."""
        count = self._count_passing(data)
        if count:
            self.next.push(data[:count])
        if count < len(data):
            self._extra = _ExtraReply(self._wire, self._due[0][1])
        return data[count:]

    def _count_passing(self, data: memoryview) -> int:
        """Return how many bytes come before the next extra reply. Raises UnreadableError."""
        reader, start = self._editor.reader_of(self._wire), self._editor.fed
        if reader is None or self._editor.finished:
            raise UnreadableError
        if reader.at >= start + len(data):
            return len(data)
        shared = {id(wire): wire for wire in (self._wire, unwrap(self._wire))}
        scout = deepcopy(reader, shared)
        events = scout.feed(data)
        unasked = self._wire.unasked
        while True:
            at = scout.at - start
            is_between = at >= 0 and not scout.parser.is_open
            is_due = is_between and self._passed >= self._due[0][0]
            if is_due and bytes(data[at : at + 1]) != unasked:
                return min(at, len(data))
            found = next(events, None)
            if found is None:
                return len(data)
            self._passed += _is_reply(found[1])

    def _remove(self, data: memoryview) -> memoryview:
        """Drop the bytes of the extra reply, and return the rest."""
        assert self._extra is not None
        count = self._extra.measure(data)
        if count is None:
            return data[:0]
        self._extra = None
        self._due.popleft()
        return data[count:]


class _ExtraReply:
    """The reply to one duplicate, including interim replies such as `100 Continue`."""

    def __init__(self, wire: BaseWire, request: bytes) -> None:
        conversation = wire.open()
        list(Reader(wire, conversation.up, 0).feed(memoryview(request)))
        self._reader = Reader(wire, conversation.down, 0)
        self._fed = 0
        self._has_begun = False

    def measure(self, data: memoryview) -> int | None:
        """Take the next bytes; return where the reply ends in them, or None if it continues."""
        start, self._fed = self._fed, self._fed + len(data)
        events = self._reader.feed(data)
        while not self._has_begun or self._reader.parser.is_open:
            found = next(events, None)
            if found is None:
                return None
            self._has_begun = self._has_begun or _is_reply(found[1])
        return self._reader.at - start if self._reader.at <= self._fed else None


def _is_reply(event: Message | Part) -> bool:
    return isinstance(event, Message) and event.kind == "reply"
