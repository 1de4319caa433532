"""`observe`: changes nothing, and records the original bytes for GET /traffic."""

from __future__ import annotations

from straybit_faults.toxics.base import Armed, Stage, Toxic, ToxicLine
from straybit_faults.wire import Direction


class _ObserveStage(Stage["Observe"]):
    observes = True

    def __init__(self, armed: Armed[Observe], line: ToxicLine) -> None:
        super().__init__(armed, line)
        self.log = line.log()
        self.is_over = False
        if armed.direction is Direction.UP:
            self.log("open", b"")

    def push(self, data: bytes | bytearray | memoryview) -> None:
        if not self.toxic.brief:
            self.log("data", bytes(data))
            self.next.push(data)
            return
        came = self.line.now()
        copy = bytes(data)  # the next stages may change it
        self.next.push(data)
        if not self.is_over:
            at = 0
            for first, last in self.line.bulk(len(copy)):
                self.log("data", copy[at:first], last - first, came)
                at = last
            if at < len(copy):
                self.log("data", copy[at:], 0, came)

    def end(self) -> None:
        self.log("end", b"")
        self.next.end()

    def drop(self) -> None:
        self.is_over = True
        if self.armed.direction is Direction.UP:
            self.log("gone", b"")


class Observe(Toxic, kw_only=True):
    """Records all bytes.

    With `brief`, it only counts the content beyond the first 64 KiB of each message.
    To see connections from their first byte, create the proxy with one in each direction.
    """

    brief: bool = False

    stage = _ObserveStage
