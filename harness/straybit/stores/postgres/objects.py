"""List what a restore of PostgreSQL must bring back beside rows."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from functools import partial

from straybit.stores.own_data.objects import MAX_OBJECTS, Inventory, StoreObject
from straybit.stores.sql import SqlResult

_ROLES = "SELECT rolname FROM pg_roles WHERE rolname !~ '^pg_'"
_LOGINS = """
SELECT DISTINCT usename FROM pg_stat_activity
WHERE usename IS NOT NULL AND datid IS NOT NULL AND application_name <> 'straybit'
"""
_MEMBERSHIPS = """
SELECT member.rolname, parent.rolname FROM pg_roles member, pg_roles parent
WHERE NOT member.rolsuper AND member.oid <> parent.oid
    AND pg_has_role(member.oid, parent.oid, 'member')
"""

_IN_OWN_SCHEMA = "nspname !~ '^(pg_|information_schema$)'"
_OF_EXTENSION = """EXISTS (SELECT FROM pg_depend
    WHERE classid = '{catalog}'::regclass AND objid = {id} AND deptype = 'e')"""
_ALL_RELATIONS = f"pg_class c JOIN pg_namespace n ON n.oid = relnamespace AND {_IN_OWN_SCHEMA}"
_IS_OF_EXTENSION = _OF_EXTENSION.format(catalog="pg_class", id="c.oid")
_RELATIONS = f"{_ALL_RELATIONS} AND NOT {_IS_OF_EXTENSION}"
_NAME = "nspname || '.' || c.relname"
MAX_LARGE_OBJECTS = 5_000
"""The oldest are compared."""

# Each query returns the name, its table, and its role.
# The server names the constraints and triggers that it derives, and a restore may rename those.
_QUERIES = {
    "constraint": f"""
        SELECT {_NAME} || '.' || conname, {_NAME}, ''
        FROM {_RELATIONS} JOIN pg_constraint ON conrelid = c.oid
        WHERE contype IN ('c', 'f', 'p', 'u', 'x') AND conislocal""",
    "index": f"""
        SELECT nspname || '.' || i.relname, {_NAME}, ''
        FROM {_RELATIONS} JOIN pg_index ON indrelid = c.oid JOIN pg_class i ON i.oid = indexrelid
        WHERE indisvalid AND NOT EXISTS (
            SELECT FROM pg_constraint WHERE conindid = i.oid AND conrelid = c.oid)""",
    "trigger": f"""
        SELECT {_NAME} || '.' || tgname, {_NAME}, ''
        FROM {_RELATIONS} JOIN pg_trigger ON tgrelid = c.oid WHERE NOT tgisinternal""",
    "view": f"SELECT {_NAME}, '', '' FROM {_RELATIONS} WHERE relkind = 'v'",
    "materialized view": f"""
        SELECT {_NAME}, '', '' FROM {_RELATIONS} WHERE relkind = 'm' AND relispopulated""",
    "policy": f"""
        SELECT {_NAME} || '.' || polname, {_NAME}, ''
        FROM {_RELATIONS} JOIN pg_policy ON polrelid = c.oid""",
    "function": f"""
        SELECT nspname || '.' || proname, '', ''
        FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
        WHERE {_IN_OWN_SCHEMA} AND NOT {_OF_EXTENSION.format(catalog="pg_proc", id="p.oid")}""",
    "extension": "SELECT extname, '', '' FROM pg_extension WHERE extname <> 'plpgsql'",
    "extension's table": f"""
        SELECT {_NAME}, '', '' FROM {_ALL_RELATIONS}
        WHERE relkind IN ('r', 'p') AND {_IS_OF_EXTENSION}""",
    "large object": f"""
        SELECT name::text, '', '' FROM (SELECT oid AS name FROM pg_largeobject_metadata
            ORDER BY oid LIMIT {MAX_LARGE_OBJECTS}) oldest""",
    # This is about the effect, so it also notices a table that has another owner now.
    "grant": f"""
        SELECT {_NAME} || ' to ' || rolname || ' (' || privilege || ')', {_NAME}, rolname
        FROM {_RELATIONS}, pg_roles r,
            unnest('{{SELECT,INSERT,UPDATE,DELETE,USAGE}}'::text[]) privilege
        WHERE rolname !~ '^pg_' AND CASE
            WHEN rolsuper THEN false
            WHEN relkind = 'S' AND privilege = 'USAGE'
                THEN has_sequence_privilege(r.oid, c.oid, privilege)
            WHEN relkind IN ('r', 'p', 'v', 'm') AND privilege <> 'USAGE'
                THEN has_table_privilege(r.oid, c.oid, privilege) END""",
}

# The last value is the SQL for the highest number in its column, if an index has that at once.
_SEQUENCES = f"""
SELECT {_NAME}, coalesce(nspname || '.' || owner.relname, ''), c.oid::regclass::text, seqincrement,
    (SELECT format('SELECT max(%I) FROM %s', attname, owner.oid::regclass)
        FROM pg_attribute JOIN pg_index ON indrelid = attrelid AND indkey[0] = attnum
        WHERE attrelid = owner.oid AND attnum = d.refobjsubid AND seqincrement > 0
            AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype) LIMIT 1)
FROM {_RELATIONS} JOIN pg_sequence ON seqrelid = c.oid
LEFT JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid
    AND d.refclassid = d.classid AND d.deptype IN ('a', 'i')
LEFT JOIN pg_class owner ON owner.oid = d.refobjid
LIMIT {MAX_OBJECTS + 1}
"""

_Ask = Callable[[str], SqlResult]


def list_roles(ask: _Ask) -> Inventory:
    """Return what all databases share."""
    inventory = Inventory(
        logins={name for (name,) in ask(_LOGINS).rows},
        memberships={(member, parent) for member, parent in ask(_MEMBERSHIPS).rows},
    )
    roles = [StoreObject("role", name, role=name) for (name,) in ask(_ROLES).rows]
    inventory.add("role", lambda: ((role, 0) for role in roles))
    return inventory


def add_database(inventory: Inventory, ask: _Ask, database: str) -> None:
    """Add the objects of the database that `ask` uses."""
    inventory.add("sequence", partial(_read_sequences, ask, database, inventory.in_use))
    for kind in _QUERIES:
        inventory.add(kind, partial(_read, ask, database, kind))


def _read(ask: _Ask, database: str, kind: str) -> Iterator[tuple[StoreObject, float]]:
    for name, table, role in ask(f"{_QUERIES[kind]} LIMIT {MAX_OBJECTS + 1}").rows:
        yield StoreObject(kind, f"{database}.{name}", table and f"{database}.{table}", role), 0


def _read_sequences(
    ask: _Ask, database: str, in_use: dict[StoreObject, float]
) -> Iterator[tuple[StoreObject, float]]:
    """After `setval(..., false)`, as in some dumps, its last value has yet to be given out."""
    for name, table, sql_name, step, highest_sql in ask(_SEQUENCES).rows:
        sequence = StoreObject("sequence", f"{database}.{name}", table and f"{database}.{table}")
        columns = f"last_value, is_called, ({highest_sql or 'NULL'})"
        ((last_value, is_called, highest),) = ask(f"SELECT {columns} FROM {sql_name}").rows
        if highest_sql:
            in_use[sequence] = -math.inf if highest is None else highest
        given_out = last_value if is_called else last_value - step
        yield sequence, given_out if step > 0 else -given_out
