"""Multisets of digests that need not fit into memory.

Theory of operation.
A bag is a list of sorted runs in a temporary file, with eight bytes for each digest.
Each run knows where each of `SLICES` equal ranges of digests begins.
An operation loads the same ranges of all its bags at a time, so its memory is bounded,
and its time is linear. Two bags with the same size and sum are equal, without any read.
"""

from __future__ import annotations

import math
import weakref
from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from tempfile import SpooledTemporaryFile
from typing import NamedTuple

SLICES = 1_024
RUN_LENGTH = 65_536
MAX_LOADED = 500_000
"""How many digests an operation loads at a time."""
MAX_MEMORY_BYTES = 16 * 10**6
"""A larger spool moves to the disk."""

_DIGEST_BYTES = 8
_LOWEST = -(2**63)
_SLICE_WIDTH = 2**64 // SLICES
_BOUNDS = [_LOWEST + number * _SLICE_WIDTH for number in range(SLICES + 1)]


class Spool:
    """The temporary file of some bags. It has no name, and ends with the last of them."""

    def __init__(self) -> None:
        self._file = SpooledTemporaryFile(MAX_MEMORY_BYTES)  # noqa: SIM115 - see the next line
        weakref.finalize(self, self._file.close)
        self._length = 0

    def append(self, digests: Sequence[int]) -> int:
        """Store digests, and return the position of the first. Raises OSError."""
        start = self._length
        self._file.seek(start * _DIGEST_BYTES)
        self._file.write(array("q", digests).tobytes())
        self._length += len(digests)
        return start

    def read(self, start: int, end: int) -> Sequence[int]:
        """Return the digests between two positions."""
        self._file.seek(start * _DIGEST_BYTES)
        return array("q", self._file.read((end - start) * _DIGEST_BYTES))


class _Run(NamedTuple):
    spool: Spool
    start: int
    length: int
    fences: Sequence[int]
    """Where each slice begins. A short run has none, since it is quicker to search."""

    def read(self, slices: range) -> Sequence[int]:
        if self.fences:
            first, last = self.fences[slices.start], self.fences[slices.stop]
            return self.spool.read(self.start + first, self.start + last)
        digests = self.spool.read(self.start, self.start + self.length)
        first, last = (bisect_left(digests, _BOUNDS[one]) for one in (slices.start, slices.stop))
        return digests[first:last]


@dataclass(frozen=True)
class Bag:
    """A multiset of `size` digests."""

    size: int = 0
    checksum: int = 0
    runs: Sequence[_Run] = field(default=(), compare=False, repr=False)

    def __bool__(self) -> bool:
        return self.size > 0

    def load(self, slices: range) -> Counter[int]:
        """Return how often it has each digest of some slices."""
        counts = Counter[int]()
        for run in self.runs:
            counts.update(run.read(slices))
        return counts

    def read_set(self, slices: range) -> set[int]:
        """Return its different digests in some slices."""
        digests: set[int] = set()
        for run in self.runs:
            digests.update(run.read(slices))
        return digests

    def count_different(self) -> int:
        """Return how many different digests it has."""
        return sum(len(self.read_set(slices)) for slices in split_work([self]))

    def select(self, digests: Collection[int]) -> set[int]:
        """Return those of some digests that it has."""
        wanted = set(digests)
        found: set[int] = set()
        for run in self.runs if wanted else ():
            found |= wanted.intersection(run.read(range(SLICES)))
        return found

    def minus(self, *others: Bag, without: Sequence[Bag] = ()) -> Bag:
        """Return what is left after taking `others` away, and every copy of what `without` has."""
        if not self or self in others:
            return Bag()
        if not any([*others, *without]):
            return self
        writer = BagWriter(self.runs[0].spool)
        for slices in split_work([self, *others, *without]):
            counts: Mapping[int, int] = self.load(slices)
            for other in others:
                counts = _subtract(counts, other.load(slices))
            for other in without:
                counts = {one: counts[one] for one in counts.keys() - other.load(slices).keys()}
            writer.add(Counter(counts).elements())
        return writer.finish()


def _subtract(counts: Mapping[int, int], taken: Counter[int]) -> dict[int, int]:
    differing = counts.items() - taken.items()
    return {digest: left for digest, count in differing if (left := count - taken[digest]) > 0}


def split_work(bags: Iterable[Bag]) -> Iterator[range]:
    """Yield ranges of slices, so that these bags have about `MAX_LOADED` digests in each."""
    steps = math.ceil(sum(bag.size for bag in bags) / MAX_LOADED)
    width = max(1, SLICES // max(1, steps))
    for start in range(0, SLICES, width):
        yield range(start, min(start + width, SLICES))


class BagWriter:
    """Collects the digests of a new bag. Methods raise OSError if the disk is full."""

    def __init__(self, spool: Spool) -> None:
        self._spool = spool
        self._pending: list[int] = []
        self._runs: list[_Run] = []
        self._checksum = 0

    def add(self, digests: Iterable[int]) -> None:
        """Add digests."""
        self._pending.extend(digests)
        if len(self._pending) >= RUN_LENGTH:
            self._write_run()

    def _write_run(self) -> None:
        """Floats sort much faster than large integers, and are exact enough to find a slice."""
        digests, self._pending = sorted(self._pending, key=float), []
        bounds = _BOUNDS if len(digests) > SLICES else ()
        fences = array("I", [bisect_left(digests, bound) for bound in bounds])
        self._runs.append(_Run(self._spool, self._spool.append(digests), len(digests), fences))
        self._checksum += sum(digests)

    def finish(self) -> Bag:
        """Return the bag."""
        if self._pending:
            self._write_run()
        return Bag(sum(run.length for run in self._runs), self._checksum, self._runs)
