"""What an update has done to the values of the user's data. These records have no contents."""

from __future__ import annotations

import msgspec


def name_change(owner: str, place: str) -> str:
    """Return the name by which `accept_gaps` accepts what an update does to a place."""
    return f"update:{owner}:{place}"


class ColumnLoss(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A column of whose `total` values `count` are nowhere any more."""

    table: str
    column: str
    count: int
    total: int
    is_whole: bool = False
    """Whether those are all its values, or all with some keys in its JSON."""
    is_cut: bool = False
    """Whether a limit of length has cut them short."""
    is_replaced: bool = False
    """Whether it has at least as many values as before."""
    is_dropped: bool = False
    """Whether its table no longer has such a column, or is gone."""
    is_of_table: bool = False
    """Whether its table has lost all its values."""

    @property
    def place(self) -> str:
        """The column, or the table if that has lost everything."""
        return self.table if self.is_of_table else f"{self.table}.{self.column}"


class HiddenValues(msgspec.Struct, frozen=True):
    """A page that no longer shows `count` of the `total` values which it showed, and are kept."""

    service: str
    page: str
    count: int
    total: int


class DatabaseValues(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The values that one database had before an update."""

    name: str
    compared: int = 0
    moved: int = 0
    vacated: tuple[str, ...] = ()
    """The columns that values have moved from, or their tables if those are gone."""
    losses: tuple[ColumnLoss, ...] = ()
    restless: tuple[str, ...] = ()
    """The columns that lack values, but also lose as many without an update."""
    is_emptied: bool = False
    """Whether it has lost nearly all its values, and most of its rows."""
    twin: str = ""
    """A new database with the same tables, if that matters."""
    is_abandoned: bool = False
    """Whether the application has left it for the `twin`. The losses are then those of the twin."""
    shown: int = 0
    """How many of its values the application's pages showed."""
    hidden: tuple[HiddenValues, ...] = ()

    @property
    def lost(self) -> int:
        """How many values are nowhere."""
        return sum(loss.count for loss in self.losses)
