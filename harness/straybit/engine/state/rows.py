"""Stored data as rows with keys and columns, whatever kind of store has them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol

import msgspec

Cells = Mapping[str, str]
"""The values of a row as text, by column. A column that is NULL is left out."""


class RowChange(msgspec.Struct, frozen=True):
    """A row that was added, changed or removed. `before` or `after` is None if it did not exist.

    `store` is the name of a service. `key` tells a row from the others in its table.
    It is empty if the table has no key, in which case rows are only added and removed.
    """

    store: str
    table: str
    key: str
    before: Cells | None
    after: Cells | None


class StoredRow(NamedTuple):
    """A row at one moment; see `RowChange`."""

    table: str
    key: str
    cells: Cells


class StoreError(ValueError):
    """A store cannot be read. The message names it, and the setting that helps."""


class RowReader(Protocol):
    """Follows the rows of one store, and never writes to it."""

    def changes(self) -> list[RowChange]:
        """Return what has changed since the last call, or since opening. Raises StoreError."""

    def close(self) -> None:
        """Release the reader's connections and files."""
