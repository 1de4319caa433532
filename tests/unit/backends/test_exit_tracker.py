"""Tracking containers, with events that are late, repeated, out of order,
or about an earlier start.
"""

import signal
import threading
import time

import pytest

from straybit.backends.exit_tracker import ExitTracker

PROXY = "toxiproxy"
KILLED = -signal.SIGKILL


@pytest.fixture
def told():
    """The exits that were reported."""
    return []


@pytest.fixture
def ends(told):
    made = ExitTracker(harness=[PROXY])
    made.add(["gossip-1", "gossip-2", PROXY])
    made.on_exit = told.append
    return made


def now():
    return time.monotonic()


def test_an_end_that_nobody_asked_for_is_told_once(ends, told):
    """Both the engine's event and our own query may report the same exit."""
    ends.died("gossip-1", KILLED, now())
    ends.died("gossip-1", KILLED, now())
    assert [(exit.service, exit.status, exit.host) for exit in told] == [
        ("gossip-1", -9, "another process killed it with SIGKILL")
    ]
    assert ends.exits() == tuple(told)
    assert not ends.running("gossip-1")
    assert ends.running("gossip-2")


def test_an_end_that_was_asked_for_is_no_news(ends, told):
    """The exit is still recorded."""
    ends.expect_exit("gossip-1")
    ends.died("gossip-1", -15, now())
    assert ends.ended("gossip-1").status == -15
    assert told == []


def test_the_end_of_a_start_that_is_over_is_not_heard(ends, told):
    """A busy engine may report an exit after the container has restarted.

    That is not a crash of the new start.
    """
    before = now()
    ends.expect_exit("gossip-1")
    ends.died("gossip-1", KILLED, before)
    ends.starting("gossip-1")
    ends.died("gossip-1", KILLED, before)
    ends.short_of_memory("gossip-1", before)
    assert ends.running("gossip-1")
    ends.died("gossip-1", KILLED, now())
    assert [exit.status for exit in told] == [-9]


@pytest.mark.parametrize(
    ("status", "event", "looked", "host"),
    [
        (KILLED, True, False, "killed for memory"),
        (KILLED, False, True, "killed for memory"),
        (KILLED, False, False, "another process killed it with SIGKILL"),
        (-15, False, False, "another process killed it with SIGTERM"),
        (0, False, False, "another process stopped it"),
        (-11, False, False, ""),
        (1, True, False, ""),
    ],
    ids=[
        "event before the end",
        "seen when looked at",
        "killed",
        "terminated",
        "told to end",
        "SIGSEGV",
        "an error",
    ],
)
def test_whose_doing_an_end_was(ends, told, status, event, looked, host):
    """A crash is the service's own.

    A kill, by an operator or the kernel, is not, and proves nothing about a flip.
    """
    if event:
        ends.short_of_memory("gossip-1", now())
    ends.died("gossip-1", status, now(), oom=looked)
    assert [exit.host for exit in told] == [host]


def test_the_harness_own_containers_are_not_under_test(ends, told):
    """A proxy that ends by itself proves nothing of a flip."""
    ends.died(PROXY, 2, now())
    assert [exit.host for exit in told] == ["it is part of straybit, and exited unexpectedly"]


def test_a_pause_ends_with_the_start_it_was_in(ends):
    """A container that was killed while it was paused runs after its next start."""
    ends.set_paused("gossip-1", True)
    assert not ends.running("gossip-1")
    ends.died("gossip-1", KILLED, now())
    ends.starting("gossip-1")
    assert ends.running("gossip-1")
    assert not ends.expect_exit("gossip-1")


def test_news_are_ends_of_the_last_start_that_nobody_asked_for(ends):
    """Only such exits justify another query to the engine."""
    assert ends.is_unexpected("gossip-1", now())
    assert not ends.is_unexpected("somebody-else", now())
    ends.expect_exit("gossip-1")
    assert not ends.is_unexpected("gossip-1", now())
    ends.starting("gossip-1")
    assert not ends.is_unexpected("gossip-1", now() - 60)


def test_an_engine_that_goes_away_is_told_once_and_ends_all_waiting(ends, told):
    """No service counts as running any more, because their state is unknown."""
    waited = []
    waiter = threading.Thread(target=lambda: waited.append(ends.wait(["gossip-1"], 30)))
    waiter.start()
    ends.lose_engine("it closed the connection")
    ends.lose_engine("again")
    waiter.join(10)
    assert waited == [True]
    assert [(exit.service, exit.host) for exit in told] == [
        ("docker", "the Docker engine is gone (it closed the connection)")
    ]
    assert not ends.running("gossip-1")


def test_an_engine_that_goes_away_while_all_is_ended_is_no_news(ends, told):
    """As when the stream of events is closed."""
    ends.closing()
    ends.lose_engine("closed")
    assert told == []
    assert not ends.lost


def test_waiting_gives_up_when_its_time_is_over(ends):
    """The wait succeeds only when all services have ended."""
    ends.died("gossip-1", 0, now())
    assert not ends.wait(["gossip-1", "gossip-2"], 0.01)
    ends.died("gossip-2", 0, now())
    assert ends.wait(["gossip-1", "gossip-2"], 0)


@pytest.mark.parametrize("over", ["ended", "started again", "all ends"])
def test_a_start_is_past_when_it_ended_or_nobody_minds(ends, over):
    """This decides whether the end of a log was expected."""
    start = ends.starts("gossip-1")
    assert not ends.wait_past("gossip-1", start, 0.01)
    if over == "all ends":
        ends.closing()
    else:
        ends.died("gossip-1", 0, now())
    if over == "started again":
        ends.starting("gossip-1")
        assert not ends.wait_past("gossip-1", ends.starts("gossip-1"), 0.01)
    assert ends.wait_past("gossip-1", start, 0)
