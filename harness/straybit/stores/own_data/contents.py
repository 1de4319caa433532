"""What a driver tells about the contents of a dataset. None of it is ever stored or shown."""

from __future__ import annotations

import hashlib
from abc import abstractmethod
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import Connection, RefusedError

MAX_COUNT = 2_000_000
MAX_SAMPLE_BYTES = 8_000_000
"""For a store that sends the values themselves, instead of their digests."""
MAX_SINGLE_READS = 200
"""For a store that takes a request for each item."""
MAX_TEXT_ROWS = 2_000
MAX_TEXT_LENGTH = 2_000
MAX_FOUND_TEXTS = 5_000
UNSHARDED = ""
"""The name of a dataset's only part."""


class MissingDatasetError(RefusedError):
    """The node says that a dataset does not exist."""


class Item(NamedTuple):
    """A row, key, document or message. Its `version`, if it has one, changes with each write."""

    digest: Hashable
    version: Hashable = None


EXPIRING = Item("expiring")
"""Stands for an item that an expiry or a retention may remove, or has removed."""
IMMUTABLE = "immutable"
"""The version of a message in a log."""


@dataclass(frozen=True, kw_only=True)
class Contents:
    """One node's copy of a dataset, or of one of its shards or partitions."""

    items: Mapping[Any, Item] = field(default_factory=dict)
    """By key. As long as the data is the same, so is the choice of keys, on every node."""
    is_sample: bool = False
    size: int | None = None
    """The exact number of all items that do not expire."""
    min_size: int = 0
    """Without a `size`, the number at which the count has stopped."""
    end: int | None = None
    """The position of a log, which never moves back."""
    is_volatile: bool = False
    """Whether it certainly loses items when its `lifetime` ends."""
    survives_clean_stop: bool = False
    """Whether only a crash empties it."""
    lifetime: Hashable = None
    """A value that changes then. By default, a lifetime ends with each exit of the node."""
    identity: Hashable = None
    """A value that changes when it is dropped and created again, or truncated."""
    other_writer: str = ""
    expires: bool = False
    """For these two, see `DatasetChange`."""


Parts = Mapping[str, Contents]
"""The shards or partitions of which a node has a copy, by names that all nodes share."""


@dataclass
class Sample:
    """How much to read of one dataset. All nodes share it, before and after a trial."""

    max_items: int
    max_count: int = MAX_COUNT
    keys: dict[str, Sequence[Any]] = field(default_factory=dict)
    """What the first reader of a part has chosen with `setdefault`, such as the keys to read."""


class DatasetReader(Connection):
    """For `check_own_data`. Such a connection does nothing else, so it may change its session."""

    item_noun: ClassVar[str]

    @abstractmethod
    def read_dataset(self, dataset: Dataset, sample: Sample) -> Parts:
        """Read the node's own replica. This changes nothing, and consumes no message.

        Raises MissingDatasetError, ServerError if the node cannot serve it, and OSError.
        """


class FoundText(NamedTuple):
    """A match, and what has it, such as `the table orders`."""

    place: str
    text: str


class TextFinder(DatasetReader):
    """A store in which straybit can see where the application has put an id."""

    @abstractmethod
    def find_texts(self, dataset: Dataset, marker: str) -> Iterable[FoundText]:
        """Return up to `MAX_FOUND_TEXTS` that have a word. Raises as `read_dataset` does."""


class TableReader(TextFinder):
    """A store of SQL, whose requests straybit can read. Methods raise as `read_dataset` does."""

    @abstractmethod
    def read_texts(self, dataset: Dataset) -> Iterable[str]:
        """Return the beginning of each text in the first `MAX_TEXT_ROWS` rows."""

    @abstractmethod
    def find_hidden_writer(self, dataset: Dataset) -> str:
        """Return what may change rows without a statement that names their table, or ""."""


def digest_of(data: bytes) -> bytes:
    """Return a short hash."""
    return hashlib.sha256(data).digest()[:12]


def number_duplicates(pairs: Iterable[tuple[Hashable, Item]]) -> dict[Hashable, Item]:
    """Without a primary key, a row is its own key, and there may be several of it."""
    seen: Counter[Hashable] = Counter()
    items: dict[Hashable, Item] = {}
    for key, item in pairs:
        seen[key] += 1
        items[key, seen[key]] = item
    return items
