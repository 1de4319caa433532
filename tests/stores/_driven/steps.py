"""What the tests of several stores do with a `Driven`."""

import itertools
from contextlib import suppress

import pytest

from straybit.chaos.workload.connections.room import NoRoomError
from straybit.chaos.workload.values import make_key, text_of
from straybit.targets.compose.store_drivers.login_errors import explain_login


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


def exhaust_connections(store):
    assert store.room.review() == ""
    with pytest.raises(NoRoomError) as refusal:  # noqa: PT012 - it ends at the first refusal
        for _ in range(50):
            store.connect().get("key")
    return str(refusal.value)


def explain(driver):
    with pytest.raises(OSError) as failure:
        driver.require_login()
    return explain_login("db", driver.settings, {"a": failure.value})
