"""straybit's writes reach nobody whom they can break. The servers are real."""

import asyncio

import brokers
import nats
import pytest
import servers

from straybit import RefusedError
from straybit.backends.clock import LIVE
from straybit.chaos.workload.stores.room import NoRoomError
from straybit.targets.compose.evidence import driven_room
from straybit.targets.stores.driver import ServerError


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


@pytest.mark.fetched
@pytest.mark.parametrize(
    ("primary_options", "replica_options"),
    [(["--binlog-do-db=shop"], []), (["--binlog-format=row"], ["--replicate-do-db=shop"])],
)
def test_a_filter_of_mariadb_does_not_stop_its_replica(driven, primary_options, replica_options):
    """It gets all of straybit's statements, or none."""
    server = servers.mariadb("--server-id=1", "--log-bin=log", *primary_options)
    primary = driven(server, kind="mariadb").probe
    replica = driven(servers.mariadb("--server-id=2", *replica_options), kind="mariadb").probe
    address = primary.node.address()
    primary.ask("RESET MASTER")
    replica.ask(
        f"CHANGE MASTER TO master_host='127.0.0.1', master_port={address[1]}, master_user='root'"
    )
    replica.ask("START SLAVE")

    for database in ("", "shop"):
        driver = driven(address, kind="mariadb", database=database).probe
        driver.add("key", b"value")
        driver.close()
        driver.put("key", b"other")
        driver.remove_data()
    primary.ask("USE shop")
    primary.ask("CREATE TABLE orders (id int)")

    def status():
        return replica._records("SHOW REPLICA STATUS")[0]

    def tables():
        return [name for (name,) in replica.ask("SHOW TABLES IN shop").rows]

    LIVE.wait_until(lambda: status()["Last_SQL_Error"] or "orders" in tables(), 30)
    assert status()["Last_SQL_Error"] == ""
    assert tables() == ["orders"]

    alone = driven(replica.node.address(), kind="mariadb", database="shop").probe
    with pytest.raises(RefusedError, match="it is a replica"):
        alone.add("key", b"value")


@pytest.mark.parametrize(
    ("flags", "channel", "is_reached"),
    [
        ("KEA", "__keyspace@*__:*", True),
        ("Eg", "__keyevent@0__:del", True),
        ("Ex", "__keyevent@*__:expired", False),
        ("EA", "orders", False),
        ("", "*", False),
    ],
)
def test_redis_gets_no_key_that_a_subscriber_would_hear_of(
    driven, valkey, flags, channel, is_reached
):
    """A subscriber to other events is no obstacle."""
    valkey.config_set("notify-keyspace-events", flags)
    with valkey.pubsub() as subscriber:
        (subscriber.psubscribe if "*" in channel else subscriber.subscribe)(channel)
        assert subscriber.get_message(timeout=10)
        objection = driven(valkey.address, kind="redis").room.review()
    assert ("notify-keyspace-events" in objection) == is_reached


def test_what_the_login_may_not_see_is_named_once(driven, valkey):
    """The limits still count."""
    valkey.config_set("maxmemory", "50mb")
    valkey.execute_command("ACL", "SETUSER", "default", "-config")
    store = driven(valkey.address, kind="redis")
    assert store.room.review() == store.room.review() == ""
    (sentence,) = store.said
    assert "cannot see whom its writes reach" in sentence
    assert store.room.spare().limit == "maxmemory on a"


def test_an_error_is_a_last_word_only_if_it_lasts(driven, valkey, monkeypatch):
    """A server may be starting, or may not know the question."""
    store = driven(valkey.address, kind="redis")
    monkeypatch.setattr(driven_room, "PATIENCE_S", 0.01)

    def fail():
        raise ServerError("no such handler")

    monkeypatch.setattr(store.probe, "find_listeners", fail)
    assert "cannot tell whether that is safe" in store.room.review()
    store.inspector.await_answers()
    assert store.room.review() == ""
    assert store.said == ["In db, straybit cannot see whom its writes reach: no such handler"]


def test_a_node_that_has_never_answered_gets_no_write(driven):
    """Silence does not show that nobody listens."""
    store = driven(("127.0.0.1", servers.free_port()), kind="redis")
    assert "cannot tell whether that is safe on a" in store.room.review()
    assert store.said == []


@pytest.mark.fetched
@pytest.mark.parametrize(
    ("subject", "has_stream", "expected"),
    [
        ("*", True, "the stream all would store"),
        (">", False, "the client audit would get"),
        ("orders.*", True, ""),
    ],
)
def test_nats_gets_no_message_that_a_wildcard_would_match(driven, subject, has_stream, expected):
    """Other streams and subscribers are no obstacle."""
    store = driven(brokers.nats(), kind="nats")

    async def review():
        async with await nats.connect(
            "nats://{}:{}".format(*store.node.address()), name="audit"
        ) as user:
            await user.subscribe(subject)
            if has_stream:
                await user.jetstream().add_stream(name="all", subjects=[subject])
            await user.flush()
            return await asyncio.to_thread(store.room.review)

    objection = asyncio.run(review())
    assert expected in objection
    assert bool(objection) == bool(expected)
