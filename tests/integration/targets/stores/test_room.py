"""The workload's writes stay well below the limits of real servers, which tell their own usage."""

import itertools
from contextlib import ExitStack, suppress

import brokers
import pytest
import servers

from straybit.backends.clock import LIVE
from straybit.chaos.workload.stores.room import NoRoomError
from straybit.chaos.workload.stores.store import Store
from straybit.chaos.workload.values import make_key, message_of, text_of


def fill(store, write, value_of=text_of):
    """Write as a long run would, with a review between its trials. Return the number of writes."""
    numbers = itertools.count()
    while not store.room.review():
        with suppress(NoRoomError):
            while True:
                keys = [make_key(1, next(numbers)) for _ in range(16)]
                values = {key: value_of(key) for key in keys}
                store.room.take(len(values), sum(map(len, [*values, *values.values()])))
                write(values)
    return next(numbers)


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_redis_keeps_half_of_its_free_memory(driven, valkey, policy):
    """No key of the user is evicted, and the refusal names the limit."""
    valkey.mset({f"user:{number}": "x" * 1000 for number in range(1000)})
    before = valkey.info()["used_memory"]
    valkey.config_set("maxmemory", before + 4_000_000, "maxmemory-policy", policy)
    store = driven(valkey.address, kind="redis")

    assert fill(store, store.connect().add_many) > 2000
    assert valkey.info()["used_memory"] - before < 2_100_000
    assert valkey.info()["evicted_keys"] == 0
    assert "maxmemory on a leaves too little room" in store.refusals[-1]


def test_a_full_cache_gets_no_write(driven, valkey):
    """Each one would evict a key of the user."""
    valkey.config_set("maxmemory", "3mb", "maxmemory-policy", "allkeys-lru")
    for number in range(400):
        valkey.set(f"user:{number}", "x" * 10_000)
    store = driven(valkey.address, kind="redis")

    assert "maxmemory" in store.room.review()
    with pytest.raises(NoRoomError, match="maxmemory"):
        store.room.take(1, 20)


def exhaust_connections(store):
    assert store.room.review() == ""
    with pytest.raises(NoRoomError) as refusal:  # noqa: PT012 - it ends at the first refusal
        for _ in range(50):
            store.connect().get("key")
    return str(refusal.value)


def test_redis_keeps_a_connection_for_the_user(driven, valkey):
    """A driver that is closed gives its own back."""
    valkey.config_set("maxclients", 12)
    store = driven(valkey.address, kind="redis")
    store.room.review()
    first = store.connect()
    first.get("key")
    assert "maxclients on a" in exhaust_connections(store)
    assert valkey.info()["connected_clients"] == 11
    first.close()
    store.connect().get("key")


def test_idle_connections_make_room_for_the_next_trial(driven, valkey):
    """Each trial may need other ones."""
    valkey.config_set("maxclients", 12)
    limited = driven(valkey.address, kind="redis")
    store = Store("db", {"a": ()}, lambda *_: limited.connect(), room=limited.room)
    for timeout_s in range(1, 5):
        assert store.review_room() == ""
        with ExitStack() as clients:
            for _ in range(6):
                clients.enter_context(store.connection("a", timeout_s)).get("key")
    assert limited.refusals == []


@pytest.mark.fetched
def test_postgres_keeps_a_connection_for_the_user(driven):
    """Those for superusers do not count."""
    store = driven(servers.postgres("max_connections=15"), kind="postgres", user="tester")
    assert "max_connections on a" in exhaust_connections(store)
    clients = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
    assert store.probe.ask(clients).rows[0][0] == 10


@pytest.mark.fetched
def test_mariadb_keeps_a_connection_for_the_user(driven):
    """The server has refused nobody."""
    store = driven(servers.mariadb("--max-connections=12"), kind="mariadb")
    assert "max_connections on a" in exhaust_connections(store)
    assert int(store.probe.ask("SHOW STATUS LIKE 'Max_used_connections'").rows[0][1]) < 12


@pytest.mark.fetched
def test_an_idle_slot_of_postgres_survives(driven):
    """Beyond that limit, its subscriber could never catch up."""
    store = driven(servers.postgres("max_slot_wal_keep_size=1MB"), kind="postgres", user="tester")
    store.probe.ask("SELECT pg_create_logical_replication_slot('reports', 'pgoutput')")
    driver = store.connect()

    assert fill(store, lambda values: [driver.add(*pair) for pair in values.items()]) > 500
    store.probe.ask("CHECKPOINT")
    assert store.probe.ask("SELECT wal_status FROM pg_replication_slots").rows == [["reserved"]]
    assert "max_slot_wal_keep_size for the slot reports" in store.refusals[-1]


@pytest.mark.fetched
def test_etcd_raises_no_alarm(driven):
    """After that, it would refuse the user's writes, even without our keys."""
    store = driven(brokers.etcd("--quota-backend-bytes=3000000"), kind="etcd")
    assert LIVE.wait_until(lambda: not store.room.review(), 30)

    assert fill(store, store.connect().add_many) > 1500
    assert "alarms" not in store.probe.ask("/v3/maintenance/alarm", {"action": "GET"})
    assert int(store.probe.ask("/v3/maintenance/status", {})["dbSize"]) < 2_200_000
    assert "--quota-backend-bytes on a" in store.refusals[-1]


ACCOUNT = "accounts { shop { jetstream { max_file: 1MB }, users: [{user: u, password: p}] } }"


@pytest.mark.fetched
@pytest.mark.parametrize(
    ("lines", "settings", "name"),
    [
        (["max_file_store: 1MB"], {}, "max_file_store"),
        (["max_memory_store: 1MB"], {"storage": "memory"}, "max_memory_store"),
        (["", ACCOUNT], {"user": "u", "password": "p"}, "the account's max_file"),
    ],
)
def test_nats_keeps_half_of_its_storage(driven, lines, settings, name):
    """The stream with which it has found the server's limit is gone."""
    store = driven(brokers.nats(*lines), kind="nats", **settings)
    driver = store.connect()
    driver.create_topic("topic")

    assert fill(store, lambda values: driver.send("topic", [*values.values()]), message_of) > 1500
    account = driver._ask(lambda jetstream: jetstream.account_info())
    assert account.storage + account.memory < 2**19
    assert account.streams == 1
    assert f"{name} on a" in store.refusals[-1]
