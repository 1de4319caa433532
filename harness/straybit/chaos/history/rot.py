"""The part of a trial's history that is about bit rot. Times are on the system's clock."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit_faults.disk.protocol import FileStatus

MAX_EXITS = 3
"""The number of exits after which a node counts as down, despite its restart policy."""


class RotChange(msgspec.Struct, frozen=True):
    """Up to 16 bytes that bit rot changed at an offset of a file, before and after, in hex.

    `after` is empty where a file was truncated.
    """

    offset: int
    before: str
    after: str


class RotReceipt(msgspec.Struct, frozen=True, kw_only=True):
    """The proof that straybit applied bit rot to one file.

    `changes` has an entry for each place in that file that held the targeted data.
    """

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
    """How a read of older data turned out after bit rot: wrong, missing, failed or right.

    The members are ordered from worst to best.
    """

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
    """The results of probing the system once after bit rot: node health, the file, and reads."""

    began: float
    ended: float
    unhealthy: tuple[str, ...] = ()
    file: FileStatus = FileStatus()
    reads: tuple[RotRead, ...] = ()
    is_down: bool = False
    """Whether the damaged node has exited, and is not coming back."""

    def reads_with(self, *results: ReadResult) -> list[RotRead]:
        """Return the reads in this pass of probes after bit rot that had one of these results."""
        return [read for read in self.reads if read.result in results]

    @property
    def shortcomings(self) -> tuple[str, ...]:
        """A sentence for each failed probe or missing value in one pass of probes after bit rot."""
        return (*self.problems, *map(str, self.reads_with(ReadResult.MISSING)))

    @property
    def problems(self) -> tuple[str, ...]:
        """A sentence for each health probe and each read that failed in this pass after bit rot."""
        failures = (read for read in self.reads if read.has_failed)
        return (*self.unhealthy, *map(str, failures))


class RotHistory(msgspec.Struct, kw_only=True):
    """The record of one file with bit rot, and of the probes and reads that followed."""

    receipt: RotReceipt
    service: str
    """The name under which the node's notices appear."""
    is_control: bool = False
    checks: tuple[str, ...] = ()
    """The checks whose notices may report damage. A restart causes many other complaints."""
    about: str = ""
    """The name that a notice of damage must contain, if notices name anything."""
    rotten_text: str = ""
    """The damaged value, in the form in which it would appear in the node's state."""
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
        """Whether the node with bit rot had exited for good when it was last probed."""
        return bool(self.rounds) and self.rounds[-1].is_down
