"""Observers: waiting for an observation, starting from any mark."""

import json
import threading
import time

import pytest

from straybit.backends.observers import (
    MAX_OBSERVATIONS,
    READ_BYTES,
    Follower,
    Observation,
    Observers,
)


@pytest.fixture
def log(tmp_path):
    return tmp_path / "lb-1.ndjson"


@pytest.fixture
def observers(log):
    return Observers(Follower({"lb-1": log}))


def seen(kind, source="lb-1", t=1.0) -> Observation:
    return Observation(t, source, kind, {})


def test_line_written_while_waiting_ends_the_wait(observers, log):
    """A wait returns as soon as its line arrives."""
    text = json.dumps({"t": 2.5, "service": "lb-1", "event": "alarm", "culprit": "lb-3"}) + "\n"
    threading.Timer(0.05, lambda: log.write_text(text)).start()
    began = time.monotonic()
    found = observers.wait_for(lambda o: o.kind == "alarm", 20)
    assert found == Observation(2.5, "lb-1", "alarm", {"culprit": "lb-3"})
    assert time.monotonic() - began < 10


def test_wait_that_is_in_vain_ends(observers):
    """A wait returns None when it times out."""
    assert observers.wait_for(lambda _: True, 0.01) is None


def test_only_what_came_since_the_mark_counts(observers):
    """A mark hides everything before it from looks and waits."""
    observers.add([seen("before")])
    mark = observers.mark()
    observers.add([seen("after")])
    assert [o.kind for o in observers.seen(since=mark)] == ["after"]
    assert observers.wait_for(lambda o: o.kind == "before", 0.01, since=mark) is None
    assert observers.wait_for(lambda o: o.kind == "before", 0.01) == seen("before")


def test_kind_and_source_select(observers):
    """Observations can be picked by kind and by source."""
    for kind, source in (("a", "x"), ("a", "y"), ("b", "x")):
        observers.add([seen(kind, source)])
    assert len(observers.seen("a")) == 2
    assert len(observers.seen(source="x")) == 2
    assert observers.seen("b", "y") == []


def test_oldest_go_first_at_the_limit(observers):
    """Past the limit, the oldest tenth is dropped and counted, and marks stay valid."""
    observers.add([seen("old")] * (MAX_OBSERVATIONS - 1))
    observers.add([seen("at the limit")])
    assert observers.dropped == 0
    observers.add([seen("past it")])
    assert observers.dropped == MAX_OBSERVATIONS // 10
    assert observers.mark() == MAX_OBSERVATIONS + 1
    assert [o.kind for o in observers.seen(since=MAX_OBSERVATIONS - 1)] == [
        "at the limit",
        "past it",
    ]


def test_a_long_log_is_read_completely(observers, log):
    """Everything that was written until now is seen, also if it takes several reads.

    It stays when the log is gone.
    """
    line = json.dumps({"t": 1, "event": "request", "path": "x" * (READ_BYTES // 20)})
    log.write_text(f"{line}\n" * 50)
    assert observers.mark() == 50
    log.unlink()
    assert len(observers.seen("request")) == 50
