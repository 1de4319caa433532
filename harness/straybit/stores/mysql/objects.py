"""List what a restore of MySQL or MariaDB must bring back beside rows."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from straybit.stores.own_data.objects import MAX_OBJECTS, Inventory, StoreObject
from straybit.stores.sql import SqlResult

_OWN = "NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
_TABLE = "concat(table_schema, '.', table_name)"
_GRANTEE = "substring_index(substring(grantee, 2), '''@', 1)"
_LOGINS = "SELECT DISTINCT user FROM information_schema.processlist"
_SEQUENCES = f"""
SELECT table_schema, table_name FROM information_schema.tables
WHERE table_type = 'SEQUENCE' AND table_schema {_OWN}
"""

# Each query returns the name, its table, and its account.
# Hosts are left out, since a first start may add an account for its own host name.
# The grants are those in force, so they lack what a restore has loaded without FLUSH PRIVILEGES.
_QUERIES = {
    "account": "SELECT DISTINCT user, '', user FROM mysql.user WHERE user <> ''",
    "grant": f"""
        SELECT concat('*.* to ', {_GRANTEE}, ' (', privilege_type, ')'), '', {_GRANTEE}
        FROM information_schema.user_privileges WHERE privilege_type <> 'USAGE'
        UNION SELECT concat(table_schema, '.* to ', {_GRANTEE}, ' (', privilege_type, ')'), '',
            {_GRANTEE} FROM information_schema.schema_privileges
        UNION SELECT concat({_TABLE}, ' to ', {_GRANTEE}, ' (', privilege_type, ')'), {_TABLE},
            {_GRANTEE} FROM information_schema.table_privileges""",
    "index": f"""
        SELECT DISTINCT concat({_TABLE}, '.', index_name), {_TABLE}, ''
        FROM information_schema.statistics WHERE table_schema {_OWN}""",
    "constraint": f"""
        SELECT concat({_TABLE}, '.', constraint_name), {_TABLE}, ''
        FROM information_schema.table_constraints
        WHERE table_schema {_OWN} AND constraint_type IN ('FOREIGN KEY', 'CHECK')""",
    "trigger": f"""
        SELECT concat(trigger_schema, '.', trigger_name),
            concat(event_object_schema, '.', event_object_table), ''
        FROM information_schema.triggers WHERE trigger_schema {_OWN}""",
    "view": f"SELECT {_TABLE}, '', '' FROM information_schema.views WHERE table_schema {_OWN}",
    "routine": f"""
        SELECT concat(routine_schema, '.', routine_name), '', ''
        FROM information_schema.routines WHERE routine_schema {_OWN}""",
    "event": f"""
        SELECT concat(event_schema, '.', event_name), '', ''
        FROM information_schema.events WHERE event_schema {_OWN} AND event_type = 'RECURRING'""",
}

_Ask = Callable[[str], SqlResult]


def list_objects(ask: _Ask) -> Inventory:
    """A user sees only the objects on which it has some right."""
    inventory = Inventory(logins={_as_text(name) for (name,) in ask(_LOGINS).rows})
    for kind in _QUERIES:
        inventory.add(kind, partial(_read, ask, kind))
    inventory.add("sequence", partial(_read_sequences, ask))
    return inventory


def _read(ask: _Ask, kind: str) -> Iterator[tuple[StoreObject, float]]:
    for row in ask(f"{_QUERIES[kind]} LIMIT {MAX_OBJECTS + 1}").rows:
        yield StoreObject(kind, *map(_as_text, row)), 0


def _read_sequences(ask: _Ask) -> Iterator[tuple[StoreObject, float]]:
    """Only MariaDB has them. An AUTO_INCREMENT is never behind its rows."""
    for path in ask(_SEQUENCES).rows:
        sequence = ".".join(f"`{name.replace('`', '``')}`" for name in path)
        rows, _ = ask(f"SELECT next_not_cached_value, increment FROM {sequence}")
        ((position, increment),) = rows
        yield StoreObject("sequence", ".".join(path)), -position if increment < 0 else position


def _as_text(value: str | bytes | None) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else value or ""
