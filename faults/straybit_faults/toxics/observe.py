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
        self.ahead = 0  # bytes of a row that were recorded as omitted before they arrived
        if armed.direction is Direction.UP:
            self.log("open", b"")

    @property
    def samples(self) -> bool:
        return self.toxic.sample

    def push(self, data: bytes | bytearray | memoryview) -> None:
        if not self.toxic.brief:
            self.log("data", bytes(data))
            self.next.push(data)
            return
        came = self.line.now()
        copy = bytes(data)  # the next stages may change it
        self.next.push(data)
        if not self.is_over:
            at = self.ahead
            for first, last, rows in self.line.bulk(len(copy)):
                self.log("data", copy[at:first], last - first, came, rows)
                at = last
            self.ahead = max(0, at - len(copy))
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
    With `sample` as well, it only counts most rows of a long result; see `sampling`.
    To see connections from their first byte, create the proxy with one in each direction.
    """

    brief: bool = False
    sample: bool = False

    stage = _ObserveStage

    def check(self, direction: Direction) -> None:
        """Raise ValueError for `sample` without `brief`."""
        if self.sample and not self.brief:
            raise ValueError("sample needs brief as well")
