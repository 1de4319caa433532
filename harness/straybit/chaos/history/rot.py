"""The part of a trial's history that is about bit rot. Times are on the system's clock."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit_faults.disk.protocol import FileStatus

MAX_EXITS = 3
"""The number of exits after which a node counts as down, despite its restart policy."""


class RotChange(msgspec.Struct, frozen=True):
    """A change of up to 16 bytes at an offset of a file, in hexadecimal.

    `after` is empty where a file was cut.
    """

    offset: int
    before: str
    after: str


class RotReceipt(msgspec.Struct, frozen=True, kw_only=True):
    """Proof of damage to one file. There is a change for each copy of the data in that file."""

    node: str
    path: str
    changes: tuple[RotChange, ...]
    at: float

    def __str__(self) -> str:
        first, *others = self.changes
        change = f"0x{first.before} became 0x{first.after}" if first.after else "it was cut"
        copies = f", in the first of {len(self.changes)} places" if others else ""
        return f"{self.path} of {self.node} ({change} at offset {first.offset}{copies})"


class ReadResult(StrEnum):
    """The result of reading data that was stored before the bit rot. The worst comes first."""

    WRONG = "returned wrong data"
    MISSING = "lacked acknowledged data"
    UNANSWERED = "got no answer"
    FAILED = "failed"
    REJECTED = "failed the client's checksum"
    RIGHT = "returned the right data"


class RotRead(msgspec.Struct, frozen=True):
    """The result of one read through `node` after bit rot."""

    node: str
    result: ReadResult
    error: str = ""

    @property
    def has_failed(self) -> bool:
        """Whether the read returned nothing that a client could use."""
        return self.result in (ReadResult.FAILED, ReadResult.REJECTED, ReadResult.UNANSWERED)

    def __str__(self) -> str:
        line = f"a read through {self.node} {self.result}"
        return f"{line}: {self.error}" if self.error else line


class RotRound(msgspec.Struct, frozen=True, kw_only=True):
    """One round of checks after bit rot: health probes, the file's status, and reads."""

    began: float
    ended: float
    unhealthy: tuple[str, ...] = ()
    file: FileStatus = FileStatus()
    reads: tuple[RotRead, ...] = ()
    is_down: bool = False
    """Whether the damaged node has exited, and is not coming back."""

    def reads_with(self, *results: ReadResult) -> list[RotRead]:
        """Return the reads that had one of these results."""
        return [read for read in self.reads if read.result in results]

    @property
    def shortcomings(self) -> tuple[str, ...]:
        """Why the system had not recovered: its problems, and data that is still missing."""
        return (*self.problems, *map(str, self.reads_with(ReadResult.MISSING)))

    @property
    def problems(self) -> tuple[str, ...]:
        """A line for each failed probe and each failed read in this round."""
        failures = (read for read in self.reads if read.has_failed)
        return (*self.unhealthy, *map(str, failures))


class RotHistory(msgspec.Struct, kw_only=True):
    """One damaged file, and what was seen of it."""

    receipt: RotReceipt
    service: str
    """The name under which the node's notices appear."""
    is_control: bool = False
    checks: tuple[str, ...] = ()
    """The checks whose notices may report damage. A restart causes many other complaints."""
    about: str = ""
    """The name that a notice of damage must contain, if notices name anything."""
    rotten_text: str = ""
    """The damaged form of a value that the state shows."""
    other_paths: tuple[str, ...] = ()
    """The node's other files with the same data."""
    why_unchecked: str = ""
    """Why the node could hold a wrong value that no read shows."""
    is_copy_of_queue: bool = False
    """Whether the node holds a copy of a queue, whose messages other nodes may deliver too."""

    rounds: list[RotRound] = []
    copies: dict[str, str] = {}
    """One file from each other node that has received the damaged bytes."""
    reads_without_node: tuple[RotRead, ...] | None = None
    """The reads through other nodes while the damaged one was stopped, if that was tried."""

    @property
    def is_down(self) -> bool:
        """Whether the damaged node had exited for good when it was last seen."""
        return bool(self.rounds) and self.rounds[-1].is_down
