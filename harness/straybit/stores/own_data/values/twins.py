"""Find the new databases that have the tables of an old one: its backups, or its successor."""

from __future__ import annotations

from collections.abc import Collection

from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.tables import Database


def find_twins(database: Database, before: Inventory, after: Inventory) -> list[Database]:
    """Return the new databases with most of the tables of one that still has them, too.

    A value that only a twin has is not kept, since the application does not read both.
    """
    tables = _list_used_tables(database, before)
    if not _has_most(after, database, tables):
        return []
    old = {table.database for table in [*before.tables, *before.unread]}
    return [one for one in after.databases if one not in old and _has_most(after, one, tables)]


def looks_abandoned(database: Database, before: Inventory, after: Inventory) -> bool:
    """Return whether no migration has touched a database that was the only one of its kind.

    An application with a database for each tenant or day makes more of them by itself.
    """
    tables = _list_used_tables(database, before)
    others = (one for one in before.databases if one != database)
    if any(_has_most(before, other, tables) for other in others):
        return False
    return _describe_schema(before, database) == _describe_schema(after, database)


def _list_used_tables(database: Database, inventory: Inventory) -> set[str]:
    tables = (address.table for address, values in inventory.values.items() if values.is_owed)
    return {table.short_name for table in tables if table.database == database}


def _has_most(inventory: Inventory, database: Database, tables: Collection[str]) -> bool:
    own = {table.short_name for table in inventory.tables if table.database == database}
    return 2 * len(own.intersection(tables)) > len(tables)


def _describe_schema(inventory: Inventory, database: Database) -> dict[str, frozenset[str]]:
    return {name: facts.columns for name, facts in inventory.tables_in(database).items()}
