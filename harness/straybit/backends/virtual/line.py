"""One direction of an in-memory connection, with the interface that toxics use."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextvars import Context
from typing import Any, Protocol

from straybit.backends.virtual.loop import ScheduledCall, VirtualLoop
from straybit_faults.proxy.editor import Editor
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Armed, Next, Stage
from straybit_faults.toxics.base import renew_chain
from straybit_faults.wire import Direction


class SendingEnd(Protocol):
    """The end of a connection that sends in this direction."""

    @property
    def peer(self) -> SendingEnd:
        """The other end."""

    def send(self, data: bytes, receipts: Sequence[Receipt]) -> None:
        """Send bytes to the other end."""

    def send_end(self) -> None:
        """Send EOF to the peer."""

    def reset(self) -> None:
        """Reset the connection at both ends."""


class VirtualLine:
    """One direction of a simulated connection. Implements `ToxicLine` and `EditorStream`.

    Timers run outside any simulated process, so they still fire after a service is killed.
    `random` returns numbers in [0, 1).
    """

    def __init__(
        self,
        loop: VirtualLoop,
        sender: SendingEnd,
        direction: Direction,
        number: int,
        random: Callable[[], float],
    ) -> None:
        self.direction = direction
        self.number = number
        self.random = random
        self.held = 0
        self.accepted = 0
        self.closing = False
        self.editor: Editor | None = None
        self.first: Next = self
        self._loop = loop
        self._sender = sender
        self._stages: list[Stage[Any]] = []
        self._receipts: list[Receipt] = []

    def arm(self, toxics: Iterable[Armed[Any]]) -> None:
        """Replace the stream-level toxics. Toxics that edit messages are armed on `editor`."""
        self._stages, self.first = renew_chain(self, self._stages, toxics, self.editor)

    def drop(self) -> None:
        """Discard buffered bytes after the connection was closed."""
        if self.editor is not None:
            self.editor.drop()
        for stage in self._stages:
            stage.drop()

    # Output of the last toxic

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Forward bytes, together with the receipts for any changes made to them."""
        receipts = self._receipts
        self._receipts = []
        for receipt in receipts:
            receipt.sent = self.now()
        self.accepted += len(data)
        self._sender.send(bytes(data), receipts)

    def end(self) -> None:
        """Forward the end of the stream."""
        self._sender.send_end()
        if self.closing:
            self._sender.peer.send_end()

    def add(self, offset: int, receipt: Receipt) -> None:
        """Queue a receipt to be sent with the next `push`. See `EditorStream`."""
        self._receipts.append(receipt)

    # Methods that toxics call

    def now(self) -> float:
        """Return the virtual time in seconds."""
        return self._loop.time()

    def at(self, when: float, callback: Callable[[], None]) -> ScheduledCall:
        """Schedule `callback` for the virtual time `when`."""
        return self._loop.call_at(when, callback, context=Context())

    def later(self, callback: Callable[[], None]) -> None:
        """Schedule `callback` to run without advancing the clock."""
        self._loop.call_soon(callback, context=Context())

    def resume(self) -> None:
        """Do nothing: in-memory connections have no backpressure."""

    def reset(self) -> None:
        """Reset the connection."""
        self._sender.reset()
