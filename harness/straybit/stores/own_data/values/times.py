"""Count the times that an update has removed from rows which are still there. No I/O.

A time may get another zone, precision or type, so only their number is compared.
"""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.history.values import ColumnLoss
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.tables import Database


def find_lost_times(
    database: Database, before: Inventory, after: Inventory
) -> Iterator[ColumnLoss]:
    """Yield a loss for each column of times that stays, and has more empty cells than it had."""
    for table, old in before.tables.items():
        new = after.tables.get(table)
        if table.database != database or new is None or new.rows < old.rows:
            continue
        for column in old.times:
            total, left = old.filled[column], new.filled.get(column)
            if left is not None and left < total:
                yield ColumnLoss(
                    table=database.name_table(table.name),
                    column=column,
                    count=total - left,
                    total=total,
                    is_whole=not left,
                )
