"""straybit's writes to a real PostgreSQL reach nobody whom they can break."""

import pytest
import servers

from straybit import RefusedError
from straybit.chaos.workload.connections.room import NoRoomError


@pytest.fixture
def postgres(driven):
    return driven(servers.postgres(), kind="postgres", user="tester")


@pytest.mark.fetched
@pytest.mark.parametrize(
    "statement",
    [
        "CREATE PUBLICATION reports FOR ALL TABLES",
        "CREATE PUBLICATION reports FOR TABLES IN SCHEMA public",
        "SELECT pg_create_logical_replication_slot('reports', 'test_decoding')",
    ],
)
def test_postgres_gets_no_table_that_would_be_replicated(driven, postgres, statement):
    """Another database is safe, and the user can allow it."""
    assert postgres.room.review() == ""
    postgres.probe.ask(statement)

    objection = postgres.room.review()
    assert "reports" in objection
    assert "Set `database`" in objection
    assert 'may_reach: ["reports"]' in objection
    with pytest.raises(NoRoomError):
        postgres.room.take(1, 20)

    postgres.probe.ask("CREATE DATABASE other")
    for remedy in ({"database": "other"}, {"may_reach": ("reports",)}):
        store = driven(postgres.node.address(), kind="postgres", user="tester", **remedy)
        assert store.room.review() == ""


@pytest.mark.fetched
def test_a_publication_of_other_tables_is_no_obstacle(postgres):
    """Unless a trigger adds each new table to it."""
    postgres.probe.ask(
        "CREATE TABLE orders (id int); CREATE SCHEMA shop; "
        "CREATE PUBLICATION some_tables FOR TABLE orders, TABLES IN SCHEMA shop"
    )
    postgres.probe.ask("SELECT pg_create_logical_replication_slot('reports', 'pgoutput')")
    assert postgres.room.review() == ""
    postgres.probe.add("key", b"value")
    postgres.probe.remove_data()

    postgres.probe.ask("""
        CREATE FUNCTION publish() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            EXECUTE (SELECT 'ALTER PUBLICATION some_tables ADD TABLE ' || object_identity
                FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table' LIMIT 1);
        END $$;
        CREATE EVENT TRIGGER publish ON ddl_command_end WHEN TAG IN ('CREATE TABLE')
            EXECUTE FUNCTION publish()
    """)
    with pytest.raises(RefusedError, match="event trigger"):
        postgres.probe.add("key", b"value")
    assert postgres.probe.ask("SELECT tablename FROM pg_publication_tables").rows == [["orders"]]
