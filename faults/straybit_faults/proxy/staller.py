"""Stops one direction of a connection for a while, for the toxic `stall`."""

from __future__ import annotations

from collections.abc import Callable

from straybit_faults.proxy.reader import ENDLESS
from straybit_faults.proxy.recorder import EditorStream
from straybit_faults.toxics import Timer


class Staller:
    """Keeps a stream from reading. `resume` makes the editor pass on what it has held back."""

    def __init__(self, stream: EditorStream, resume: Callable[[], None]) -> None:
        self._stream = stream
        self._resume = resume
        self.timer: Timer | None = None
        """Ends the stall; None if there is none."""

    def start(self, seconds: float) -> None:
        """Stop reading for that long."""
        stream = self._stream
        stream.held += ENDLESS  # more than any room
        self.timer = stream.at(stream.now() + seconds, self._end)

    def cancel(self) -> None:
        """End a stall without resuming."""
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
            self._stream.held -= ENDLESS

    def _end(self) -> None:
        self.cancel()
        self._resume()
        self._stream.resume()
