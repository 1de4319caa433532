"""Lets the editors of a connection read small messages after these were sent.

Python code runs faster if no system calls come in between.
So the loop first serves all sockets, and then the wires read all that was sent, in its order.
A request is kept until more bytes come, because most exchanges can be skimmed as a whole.
"""

from __future__ import annotations

from collections.abc import Callable

from straybit_faults.proxy.editor import Editor


class RelayReader:
    """Takes copies of the bytes of both directions, while each editor `only_reads`."""

    __slots__ = ("_down", "_request", "_skim", "_skimmed_down", "_skimmed_up", "_up")

    def __init__(self, up: Editor, down: Editor) -> None:
        self._up, self._down = up, down
        self._request = b""
        self._skimmed_up = self._skimmed_down = 0  # bytes of which the editors do not know yet
        self._skim = self._find_skimmer()

    def take_up(self, data: bytes) -> None:
        """Take the next bytes of the caller."""
        if self._skim is None or self._request:
            self._read(self._up, data)
        else:
            self._request = data

    def take_down(self, data: bytes) -> None:
        """Take the next bytes of the callee."""
        request, skim = self._request, self._skim
        if request and skim is not None and skim(request, data):
            self._request = b""
            self._skimmed_up += len(request)
            self._skimmed_down += len(data)
        else:
            self._read(self._down, data)

    def settle(self) -> None:
        """Bring the editors up to date."""
        if self._skimmed_up:
            self._up.add_skimmed(self._skimmed_up)
            self._down.add_skimmed(self._skimmed_down)
            self._skimmed_up = self._skimmed_down = 0
        if self._request:
            request, self._request = self._request, b""
            self._up.read_copy(request)

    def _read(self, editor: Editor, data: bytes) -> None:
        self._skim = None
        self.settle()
        editor.read_copy(data)
        self._skim = self._find_skimmer()

    def _find_skimmer(self) -> Callable[[bytes, bytes], bool] | None:
        """Return a function that skims a request with its reply, if a request is due next."""
        up, down = self._up.skimming_reader(), self._down.skimming_reader()
        if up is None or down is None or up.wire is not down.wire:
            return None
        return up.parser.exchange_skimmer()
