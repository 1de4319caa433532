"""What a reader of values yields about a table. No cell is ever stored or shown."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import DatasetReader

FIRST_BATCH_ROWS = 8
MAX_BATCH_ROWS = 8_192
BATCH_BYTES = 4 * 10**6
"""A batch grows until it has about this size, so that large cells do not fill the memory."""

Cell = str | bytes | int | float | None
Row = Sequence[Cell]
Batch = Sequence[Sequence[Cell]]
"""Some rows, as the cells of each column."""


class Database(NamedTuple):
    """A database of the store `owner`, or an SQLite file in the container `owner`."""

    owner: str
    name: str
    is_file: bool = False

    def name_table(self, table: str) -> str:
        """Return the whole name of a table, as `exempt` has it."""
        return f"{self.name}{':' if self.is_file else '.'}{table}"


class Table(NamedTuple):
    """A table. In PostgreSQL, its `name` begins with its schema."""

    database: Database
    name: str

    @property
    def short_name(self) -> str:
        """Its name without a schema, as another kind of database would have it."""
        return self.name.rpartition(".")[2]


class Column(NamedTuple):
    """A column, and what its table declares about it."""

    name: str
    is_generated: bool = False
    """Whether the server numbers it, or gives it random ids."""
    is_reference: bool = False
    is_time: bool = False
    """Whether it has dates or times. Its cells then only need to show whether they are empty."""


class TableRows(NamedTuple):
    """All rows of a table. The `batches` can be read once, and raise OSError."""

    columns: Sequence[Column]
    batches: Iterable[Batch]
    version: Hashable = None
    """A value that changes with each write, if the store has one. It need not outlast an update."""


class ValueReader(DatasetReader):
    """A store of SQL whose values can be compared after an update."""

    @abstractmethod
    def read_rows(self, dataset: Dataset) -> AbstractContextManager[TableRows]:
        """Return what streams a whole table during a block. Raises as `read_dataset` does."""


def fetch_batches(fetch: Callable[[int], Sequence[Row]]) -> Iterator[Batch]:
    """Yield batches of rows until there are none. `fetch` returns up to some number of them."""
    count = FIRST_BATCH_ROWS
    while rows := fetch(count):
        yield list(zip(*rows, strict=True))
        sample = rows[:: max(1, len(rows) // FIRST_BATCH_ROWS)]
        row_bytes = sum(map(_measure, sample)) // len(sample)
        count = max(1, min(2 * count, MAX_BATCH_ROWS, BATCH_BYTES // (row_bytes + 1)))


def _measure(row: Row) -> int:
    return sum(len(cell) for cell in row if isinstance(cell, str | bytes))
