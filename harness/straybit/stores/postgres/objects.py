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

# Each query returns the name, its table, its role, and its position.
# The server names the constraints and triggers that it derives, and a restore may rename those.
_QUERIES = {
    "sequence": f"""
        SELECT {_NAME}, coalesce(nspname || '.' || owner.relname, ''), '',
            last_value * sign(increment_by)::bigint
        FROM {_RELATIONS} JOIN pg_sequences ON schemaname = nspname AND sequencename = c.relname
        LEFT JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid
            AND d.refclassid = d.classid AND d.deptype IN ('a', 'i')
        LEFT JOIN pg_class owner ON owner.oid = d.refobjid""",
    "constraint": f"""
        SELECT {_NAME} || '.' || conname, {_NAME}, '', 0
        FROM {_RELATIONS} JOIN pg_constraint ON conrelid = c.oid
        WHERE contype IN ('c', 'f', 'p', 'u', 'x') AND conislocal""",
    "index": f"""
        SELECT nspname || '.' || i.relname, {_NAME}, '', 0
        FROM {_RELATIONS} JOIN pg_index ON indrelid = c.oid JOIN pg_class i ON i.oid = indexrelid
        WHERE indisvalid AND NOT EXISTS (
            SELECT FROM pg_constraint WHERE conindid = i.oid AND conrelid = c.oid)""",
    "trigger": f"""
        SELECT {_NAME} || '.' || tgname, {_NAME}, '', 0
        FROM {_RELATIONS} JOIN pg_trigger ON tgrelid = c.oid WHERE NOT tgisinternal""",
    "view": f"SELECT {_NAME}, '', '', 0 FROM {_RELATIONS} WHERE relkind = 'v'",
    "materialized view": f"""
        SELECT {_NAME}, '', '', 0 FROM {_RELATIONS} WHERE relkind = 'm' AND relispopulated""",
    "policy": f"""
        SELECT {_NAME} || '.' || polname, {_NAME}, '', 0
        FROM {_RELATIONS} JOIN pg_policy ON polrelid = c.oid""",
    "function": f"""
        SELECT nspname || '.' || proname, '', '', 0
        FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
        WHERE {_IN_OWN_SCHEMA} AND NOT {_OF_EXTENSION.format(catalog="pg_proc", id="p.oid")}""",
    "extension": "SELECT extname, '', '', 0 FROM pg_extension WHERE extname <> 'plpgsql'",
    "extension's table": f"""
        SELECT {_NAME}, '', '', 0 FROM {_ALL_RELATIONS}
        WHERE relkind IN ('r', 'p') AND {_IS_OF_EXTENSION}""",
    "large object": f"""
        SELECT name::text, '', '', 0 FROM (SELECT oid AS name FROM pg_largeobject_metadata
            ORDER BY oid LIMIT {MAX_LARGE_OBJECTS}) oldest""",
    # This is about the effect, so it also notices a table that has another owner now.
    "grant": f"""
        SELECT {_NAME} || ' to ' || rolname || ' (' || privilege || ')', {_NAME}, rolname, 0
        FROM {_RELATIONS}, pg_roles r,
            unnest('{{SELECT,INSERT,UPDATE,DELETE,USAGE}}'::text[]) privilege
        WHERE rolname !~ '^pg_' AND CASE
            WHEN rolsuper THEN false
            WHEN relkind = 'S' AND privilege = 'USAGE'
                THEN has_sequence_privilege(r.oid, c.oid, privilege)
            WHEN relkind IN ('r', 'p', 'v', 'm') AND privilege <> 'USAGE'
                THEN has_table_privilege(r.oid, c.oid, privilege) END""",
}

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
    for kind in _QUERIES:
        inventory.add(kind, partial(_read, ask, database, kind))


def _read(ask: _Ask, database: str, kind: str) -> Iterator[tuple[StoreObject, float]]:
    """A sequence that was never used has no position."""
    for name, table, role, position in ask(f"{_QUERIES[kind]} LIMIT {MAX_OBJECTS + 1}").rows:
        one = StoreObject(kind, f"{database}.{name}", table and f"{database}.{table}", role)
        yield one, -math.inf if position is None else position
