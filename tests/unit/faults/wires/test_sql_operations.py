"""What SQL statements do, according to their text."""

import pytest

from straybit_faults.about import WholeMessage
from straybit_faults.wire import Direction
from straybit_faults.wires.sql import MAX_PREPARED
from straybit_faults.wires.sql_operations import sql_operation

STATEMENTS = {
    "read": [
        "select count(*), lower(name) from item where id in (1, 2) for no key update;",
        "/* charge(1) */ SELECT 'charge(1); DELETE', price::numeric(9, 2) FROM item",
        "WITH cheap AS (SELECT 1) SELECT pg_catalog.max(n) FROM (VALUES (1)) AS t(n)",
        "BEGIN; SELECT 1",
    ],
    "unknown": [
        "SELECT charge(1999)",
        "SELECT * FROM charge /* now */ (1999)",
        'SELECT "Charge"(1999)',
        "SELECT shop.count(1999)",
        "SELECT DISTINCT ON (id) max(charge(id)) FROM item",
        "SELECT * INTO copy FROM item",
        "WITH gone AS (DELETE FROM job RETURNING *) SELECT * FROM gone",
        "EXPLAIN ANALYZE UPDATE item SET n = 1",
        "COMMIT PREPARED 'order'",
        "CALL charge(1999)",
    ],
    "write": ["SELECT 1; DELETE FROM job", "START TRANSACTION; INSERT INTO t VALUES (1); COMMIT"],
    "publish": ["NOTIFY jobs", "SELECT pg_notify('jobs', '7')"],
    "begin": ["BEGIN;", "start transaction read write"],
    "commit": ["COMMIT;", "END", "SELECT 1; COMMIT"],
    "rollback": ["ROLLBACK", "ABORT"],
    "setup": ["ROLLBACK TO a", "ROLLBACK WORK TO SAVEPOINT a", "-- ping"],
}


def kind_of(sql, *, standard):
    message = WholeMessage(
        direction=Direction.UP, kind="execute", identity="", data=b"", statement=sql.encode()
    )
    return sql_operation(message, standard=standard).kind


@pytest.mark.parametrize("standard", [True, False])
@pytest.mark.parametrize("kind", STATEMENTS)
def test_statements_have_their_kinds(kind, standard):
    """A query is a read only if nothing in it may write."""
    kinds = {sql: kind_of(sql, standard=standard) for sql in STATEMENTS[kind]}
    assert kinds == dict.fromkeys(kinds, kind)


def test_unseen_code_is_no_read():
    """A function may be called in the rest of a long query, or in a comment that MySQL runs."""
    assert kind_of("SELECT 1".ljust(MAX_PREPARED - 1), standard=True) == "read"
    assert kind_of("SELECT 1".ljust(MAX_PREPARED), standard=True) == "unknown"
    assert kind_of("SELECT 1 /*!, charge(1) */", standard=False) == "unknown"
