"""The load generator: its rates, its deadline and its arithmetic."""

import threading
import time
from unittest.mock import Mock

import pytest
import tenacity

from straybit.backends.clock import LIVE, Clock
from straybit.search.scenarios.load import Load, Success, width


def settle(load, count):
    """Wait until this many requests have ended."""
    tenacity.Retrying(
        retry=tenacity.retry_if_result(lambda done: not done),
        wait=tenacity.wait_fixed(0.005),
        stop=tenacity.stop_after_delay(10),
    )(lambda: len(load.samples()) >= count)


def test_every_region_gets_its_requests():
    """Each region gets its own requests, and success is counted by region and start time."""
    with Load(
        lambda region, _: region == "eu",
        rates={"eu": 200, "us": 200},
        deadline_s=1,
        now=time.monotonic,
        clock=LIVE,
    ) as load:
        settle(load, 20)
    now = time.monotonic()
    assert load.success("eu", 0, now).share == 1
    assert load.success("us", 0, now).share == 0
    assert load.worst(0, now) == 0
    assert load.best(0, now) == 1
    assert load.success("eu", now, now + 1).total == 0


def test_a_slow_cluster_does_not_slow_the_clients():
    """Requests begin on time while earlier ones hang; a request fails if no client is free."""
    release = threading.Event()
    with Load(
        lambda *_: release.wait(10),
        rates={"eu": 500},
        deadline_s=0.001,
        now=time.monotonic,
        clock=LIVE,
    ) as load:
        settle(load, 50)
        assert {s.ok for s in load.samples()} == {False}
        release.set()


class Watched(Clock):
    """Real time, with a list of the workers that were closed."""

    def __init__(self):
        self.closed = []

    def workers(self, size, name):
        workers = super().workers(size, name)
        close = workers.close
        workers.close = lambda: [close(), self.closed.append(name)]
        return workers


def test_the_end_waits_for_requests_in_progress():
    """A request that was still running would change the measurements of the run's next phase."""
    clock = Watched()
    with Load(
        lambda *_: True, rates={"eu": 200}, deadline_s=1, now=time.monotonic, clock=clock
    ) as load:
        settle(load, 1)
    assert clock.closed == ["straybit-client", "straybit-load"]


def test_a_request_that_raises_has_failed_and_is_counted():
    """An exception in a request fails only that request."""

    def explode(*_):
        raise RuntimeError("boom")

    with Load(explode, rates={"eu": 200}, deadline_s=1, now=time.monotonic, clock=LIVE) as load:
        settle(load, 5)
    assert load.success("eu", 0, time.monotonic()).ok == 0


class Counted(Load):
    """A load whose clock and requests the test controls."""

    def __init__(self):
        self.now_s = 0.0
        self.ok = True
        self.running = {}
        super().__init__(
            lambda *_: self.ok,
            rates={"eu": 1.0, "us": 1.0},
            deadline_s=1,
            now=lambda: self.now_s,
            clock=Mock(now=lambda: self.now_s),
        )
        self.__enter__()

    def begin(self, region, number, at_s):
        self.now_s = at_s
        self._clock.workers().submit = lambda work: self.running.update({(region, number): work})
        self._start(region, number)
        return (region, number) in self.running

    def end(self, region, number, ok):
        self.ok = ok
        self.running.pop((region, number))()


def test_requests_count_by_when_they_began():
    """A period has the requests that began in it, however they ended.

    It includes its start but not its end.
    """
    load = Counted()
    for number, (region, at_s, ok) in enumerate(
        [("eu", 1.0, True), ("eu", 2.0, False), ("us", 1.5, True)]
    ):
        load.begin(region, number, at_s)
        load.end(region, number, ok)
    assert load.success("eu", 1.0, 2.0) == Success(1, 1)
    assert load.success("eu", 1.0, 2.1) == Success(1, 2)
    assert (load.worst(1.0, 3.0), load.best(1.0, 3.0)) == (0.5, 1.0)
    assert load.success("us", 2.0, 3.0).share == 0.0


def test_what_is_under_way_is_not_settled():
    """The load is settled up to the oldest running request, or until now if there is none."""
    load = Counted()
    load.begin("eu", 0, 1.0)
    load.begin("us", 0, 2.0)
    load.now_s = 3.0
    assert load.settled_s() == 1.0
    load.end("eu", 0, ok=True)
    assert load.settled_s() == 2.0
    load.end("us", 0, ok=True)
    assert load.settled_s() == 3.0


def test_a_request_without_a_client_is_not_sent():
    """The request fails, and a client that becomes free later sends a newer one."""
    load = Counted()
    assert [load.begin("eu", number, 1.0) for number in range(5)] == [True] * 4 + [False]
    assert load.success("eu", 1.0, 2.0) == Success(0, 1)
    load.end("eu", 0, ok=True)
    assert load.begin("eu", 5, 1.5)


@pytest.mark.parametrize(
    ("rate", "deadline_s", "clients"), [(500, 0.001, 4), (10, 1.0, 40), (2, 3.0, 24)]
)
def test_there_are_clients_enough_for_one_deadline(rate, deadline_s, clients):
    """There are four clients for each request that can be in progress, and at least four."""
    assert width(rate, deadline_s) == clients


def test_requests_of_a_region_are_numbered():
    """Requests are numbered from 0, each is sent once, and none begins early."""
    numbers = []
    with Load(
        lambda _, number: numbers.append(number) or True,
        rates={"eu": 500},
        deadline_s=1,
        now=time.monotonic,
        clock=LIVE,
    ) as load:
        settle(load, 10)
    assert sorted(numbers) == [*range(len(numbers))]
    began = sorted(sample.at_s for sample in load.samples())
    assert began[9] >= load.started_s + 9 / 500
