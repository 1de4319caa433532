"""What a driver tells about the contents of a dataset. None of it is ever stored or shown."""

from __future__ import annotations

import hashlib
import operator
from abc import abstractmethod
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar, NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import Connection, RefusedError
from straybit.stores.own_data.buckets import Buckets
from straybit.stores.own_data.expiry import Expiries

MAX_COUNT = 2_000_000
"""Where the count that comes with a sample stops."""
MANY = 10**12
"""How many items a request may have edited, if that is not known."""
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
    expiries: Expiries = field(default_factory=dict)
    has_keys: bool = True
    """Without keys, an item is its own key. An update then looks like a removal and a new item."""
    is_ordered: bool = False
    """Whether `items` are in the order in which they were written."""
    is_abridged: bool = False
    """Whether some digests cover only a part of their values."""
    buckets: Buckets | None = None
    """Those of all items that do not expire, if `items` are a sample."""

    def with_buckets(self, buckets: Buckets) -> Contents:
        """Return it with its buckets, which also complete a count that has stopped."""
        is_counted = self.size is not None or self.min_size > 0
        size = sum(bucket.size for bucket in buckets.values()) if is_counted else None
        return replace(self, buckets=buckets, size=size)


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


class Summarizer(DatasetReader):
    """A store whose large datasets are compared whole. Each node has one part of a dataset."""

    @abstractmethod
    def summarize(
        self, dataset: Dataset, sample: Sample, *, count: int, timeout_s: float
    ) -> Buckets:
        """Put all items into `count` buckets. Raises as `read_dataset` does."""


class Edits(NamedTuple):
    """Upper bounds for what clients, or the server by itself, have done to a dataset."""

    removed: int = 0
    updated: int = 0
    consumed: int = 0
    """The items that a consumer or an expiry has taken. Those may leave it empty."""
    drops: int = 0
    """The requests that may have dropped or renamed it."""
    wipes: int = 0
    """The requests to empty it, which have no count of items."""

    def plus(self, other: Edits) -> Edits:
        """Return the sums."""
        return Edits(*map(operator.add, self, other))

    def minus(self, earlier: Edits) -> Edits:
        """Return what is new since an earlier count. One that has fallen has been reset."""
        pairs = zip(self, earlier, strict=True)
        return Edits(*(new - old if new >= old else new for new, old in pairs))


class EditCounter(DatasetReader):
    """A store that counts its clients' edits. That also works for requests in TLS."""

    counts_own_edits: ClassVar[bool] = False
    """Whether straybit's writes count, too. The counts then need another client to blame."""

    @abstractmethod
    def count_edits(self, dataset: Dataset) -> Edits:
        """Return those since the node's start, also of a missing dataset. Raises OSError."""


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
    def has_hidden_writer(self, dataset: Dataset) -> bool:
        """Return whether a request for another table may change it, as through a foreign key."""


def digest_of(data: bytes) -> bytes:
    """Return a short hash."""
    return hashlib.sha256(data).digest()[:12]


def order_by_version(items: Mapping[Any, Item]) -> dict[Any, Item]:
    """Return items whose versions are rising numbers in the order that `is_ordered` asks for."""
    return dict(sorted(items.items(), key=lambda pair: int(str(pair[1].version or 0))))


def number_duplicates(pairs: Iterable[tuple[Hashable, Item]]) -> dict[Hashable, Item]:
    """Without a primary key, a row is its own key, and there may be several of it."""
    seen: Counter[Hashable] = Counter()
    items: dict[Hashable, Item] = {}
    for key, item in pairs:
        seen[key] += 1
        items[key, seen[key]] = item
    return items
