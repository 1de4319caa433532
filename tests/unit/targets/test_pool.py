"""Systems that keep running between trials."""

from contextlib import contextmanager

import pytest

from straybit.targets.pool import Pool


class System:
    """A system whose `clean` can be changed."""

    clean = True

    def prove_clean(self):
        return self.clean


class RecordedMessage:
    """A pool that records the keys of the systems that it started and stopped."""

    def __init__(self, size):
        self.pool = Pool(size)
        self.started = []
        self.stopped = []

    def get(self, key):
        return self.pool.get(key, lambda: self.running(key))

    @contextmanager
    def running(self, key):
        self.started.append(key)
        yield System()
        self.stopped.append(key)
        if key == "stubborn":
            raise RuntimeError("stubborn does not stop")


@pytest.fixture
def two():
    """A pool for two systems."""
    return RecordedMessage(2)


def test_a_clean_system_is_used_again(two):
    """A clean system is started once and then reused."""
    assert two.get("a") is two.get("a")
    assert (two.started, two.stopped) == (["a"], [])


def test_a_system_that_is_not_clean_is_replaced(two):
    """The old one is stopped first, and no other."""
    two.get("a")
    old = two.get("b")
    old.clean = False
    assert two.get("b") is not old
    assert (two.started, two.stopped) == (["a", "b", "b"], ["b"])


def test_a_forgotten_system_is_replaced(two):
    """A forgotten system keeps running until it is next requested,
    and is then replaced even if it seems clean.
    """
    old = two.get("a")
    two.pool.forget("a")
    assert two.stopped == []
    assert two.get("a") is not old
    assert two.stopped == ["a"]


def test_a_full_pool_stops_its_oldest_system(two):
    """A pool that already runs `size` systems stops the oldest."""
    for key in ("a", "b", "c"):
        two.get(key)
    assert two.stopped == ["a"]


def test_closing_stops_every_system(two):
    """The error of one is raised when all have been stopped.

    Then the pool is empty and can be used again.
    """
    two.get("stubborn")
    old = two.get("a")
    with pytest.raises(RuntimeError, match="stubborn does not stop"):
        two.pool.close()
    assert two.stopped == ["stubborn", "a"]
    assert two.get("a") is not old


def test_a_system_that_does_not_start_leaves_its_place_free(two):
    """The next one for that key is started anew."""

    def fails():
        raise RuntimeError("no memory")

    with pytest.raises(RuntimeError, match="no memory"):
        two.pool.get("a", fails)
    assert two.get("a").clean
