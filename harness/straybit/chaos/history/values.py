"""What an update of the application has done to the values of the user's data.

These records have none of the values themselves.
"""

from __future__ import annotations

import msgspec


def name_change(owner: str, place: str) -> str:
    """Return the name with which a user accepts a data change from an application update.

    The user lists that name in `accept_gaps`.
    `place` is the table, column, folder or page that has changed.
    """
    return f"update:{owner}:{place}"


class ColumnLoss(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A database column that lost `count` of its `total` values in an application's update."""

    table: str
    column: str
    count: int
    total: int
    is_whole: bool = False
    """Whether the column lost all its values, or all those with certain JSON keys."""
    is_cut: bool = False
    """Whether a length limit has truncated the values."""
    is_replaced: bool = False
    """Whether the column has at least as many values as before."""
    is_dropped: bool = False
    """Whether the column or its table is gone."""
    is_of_table: bool = False
    """Whether the column's table has lost all its values."""

    @property
    def place(self) -> str:
        """The name of the column that lost values in an application's update.

        If its whole table lost all values, it is the name of that table.
        """
        return self.table if self.is_of_table else f"{self.table}.{self.column}"


class HiddenValues(msgspec.Struct, frozen=True):
    """A web page that shows fewer of the user's values after an update of the application.

    It no longer shows `count` of its `total` values, although they are still stored.
    """

    service: str
    page: str
    count: int
    total: int


class DatabaseValues(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Which values one database lost or moved when the application got a new version."""

    name: str
    compared: int = 0
    moved: int = 0
    vacated: tuple[str, ...] = ()
    """The columns that values have moved from, or their tables if those are gone."""
    losses: tuple[ColumnLoss, ...] = ()
    restless: tuple[str, ...] = ()
    """The columns that lack values, but also lose as many without an update."""
    is_emptied: bool = False
    """Whether the database has lost nearly all its values, and most of its rows."""
    twin: str = ""
    """The name of a new database with the same tables, to which the data may have moved."""
    is_abandoned: bool = False
    """Whether the application has left this database for the `twin`.

    The losses are then those of the twin.
    """
    shown: int = 0
    """How many of the database's values the application's pages showed."""
    hidden: tuple[HiddenValues, ...] = ()

    @property
    def lost(self) -> int:
        """How many of a database's values were lost when the application got a new version.

        They can no longer be found anywhere in its data.
        """
        return sum(loss.count for loss in self.losses)
