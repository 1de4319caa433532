"""The workload stays well below the limits of a real NATS, which tells its own usage."""

import brokers
import pytest

from straybit.chaos.workload.values import message_of

from .._driven.steps import fill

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
