"""straybit's writes to a real Valkey reach nobody whom they can break."""

import pytest
import servers

from straybit.stores.driver import ServerError
from straybit.targets.compose.store_drivers import driven_room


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
