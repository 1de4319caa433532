"""etcd counts no edits, so the order of its revisions tells a loss from a deletion."""

from base64 import b64encode

import brokers
import pytest

from straybit.stores.own_data import watch

pytestmark = pytest.mark.fetched


def test_only_the_loss_of_the_newest_keys_is_unexplained(driven, monkeypatch):
    """The key `z` is the oldest. The last trial loses a key outside its sample."""
    store = driven(brokers.etcd(), kind="etcd")

    def ask(action, key):
        store.probe.ask(f"/v3/kv/{action}", {"key": b64encode(key.encode()).decode()})

    for key in "zabcd":
        ask("put", key)
    judge = store.begin_trial()
    ask("deleterange", "z")
    assert judge() == {}

    judge = store.begin_trial()
    ask("deleterange", "d")
    assert list(judge().values()) == ["has lost 1 of the 4 keys compared, which nothing explains"]

    monkeypatch.setattr(watch, "MAX_ITEMS", 1)
    compare = store.watch()
    ask("deleterange", "c")
    (change,) = compare().values()
    assert (change.compared, change.missing, change.is_sample) == (3, 1, False)
