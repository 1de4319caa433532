"""Stops one direction of a connection for a while, for the toxics `stall` and `hold`."""

from __future__ import annotations

from collections.abc import Callable, Collection

from straybit_faults.proxy.reader import ENDLESS
from straybit_faults.proxy.recorder import EditorStream
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Matcher, Timer
from straybit_faults.toxics.content import HeldMessage


class Staller:
    """Keeps a stream from reading. `resume` makes the editor pass on what it has held back."""

    def __init__(self, stream: EditorStream, resume: Callable[[], None]) -> None:
        self._stream = stream
        self._resume = resume
        self.timer: Timer | None = None
        """Ends the stall; None if there is none."""
        self._holder: Matcher | None = None
        self._receipt_number = 0

    def start(self, seconds: float) -> None:
        """Stop reading for that long."""
        stream = self._stream
        stream.held += ENDLESS  # more than any room
        self.timer = stream.at(stream.now() + seconds, self._end)

    def allow_release(self, holder: Matcher, receipt: Receipt) -> None:
        """List the current stall among the holds of a toxic, so that it can be ended early."""
        self._holder, self._receipt_number = holder, receipt.seq
        holder.holds[receipt.seq] = HeldMessage(receipt, self._end)

    def release_unless(self, matchers: Collection[Matcher]) -> None:
        """End a hold soon if its toxic is not among `matchers`."""
        if self.timer is not None and self._holder not in (None, *matchers):
            self.timer.cancel()
            self.timer = self._stream.at(self._stream.now(), self._end)

    def cancel(self) -> None:
        """End a stall without resuming."""
        if self._holder is not None:
            del self._holder.holds[self._receipt_number]
            self._holder = None
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
            self._stream.held -= ENDLESS

    def _end(self) -> None:
        self.cancel()
        self._resume()
        self._stream.resume()
