"""The workload stays well below the limits of a real Valkey, which tells its own usage."""

from contextlib import ExitStack

import pytest

from straybit.chaos.workload.connections.room import NoRoomError
from straybit.chaos.workload.connections.store import Store

from .._driven.steps import exhaust_connections, fill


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


def test_a_full_cache_gets_no_write(driven, valkey):
    """Each one would evict a key of the user."""
    valkey.config_set("maxmemory", "3mb", "maxmemory-policy", "allkeys-lru")
    for number in range(400):
        valkey.set(f"user:{number}", "x" * 10_000)
    store = driven(valkey.address, kind="redis")

    assert "maxmemory" in store.room.review()
    with pytest.raises(NoRoomError, match="maxmemory"):
        store.room.take(1, 20)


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
