"""The monitor of June's balancers:
one scrape per check, one alarm per culprit, and no lost errors.
"""

import threading
from itertools import chain, count
from types import SimpleNamespace

import pytest

from straybit.backends.clock import LIVE
from straybit.backends.observers import Observation
from straybit.journal.records import Alarm
from straybit.targets.reference.alarms import EVERY_S, BadDigestMonitor, gossip_alarms
from straybit.targets.reference.control import MetricSample, NodeSilentError
from straybit.targets.reference.virtual.clock import SimClock
from straybit_nodes.topology import Topology

REQUESTS, REJECTED = "straybit_checksum_requests_total", "straybit_checksum_rejected_total"
ONE_CLIENT = "straybit_checksum_rejected_one_client_total"


class FakeControl:
    """A balancer's metrics: each scrape returns the next pair,
    or raises it if it is an exception.
    """

    def __init__(self, pairs):
        self.pairs = pairs
        self.scrapes = 0

    def metrics(self):
        self.scrapes += 1
        pair = next(self.pairs)
        if isinstance(pair, Exception):
            raise pair
        return [
            MetricSample(REQUESTS, {}, pair[0]),
            MetricSample(REJECTED, {"code": "a"}, pair[1]),
            MetricSample("other", {}, 1e9),
        ]


class FakeCluster:
    """Three balancers, asked one after the other."""

    topology = Topology()
    clock = LIVE

    def __init__(self, *, on=True, **pairs):
        self.defences = frozenset({"bad-digest-alarm"} if on else ())
        self.controls = {f"lb-{n}": FakeControl(pairs.get(f"lb{n}") or clean()) for n in (1, 2, 3)}

    def each(self, call, names):
        def one(name):
            try:
                return call(self.controls[name])
            except NodeSilentError as error:
                return error

        return {name: one(name) for name in names}


def clean():
    """A hundred requests with a digest, and none refused, at every scrape."""
    return ((100.0, 0.0) for _ in count())


def faulty():
    """Half the requests refused, at every scrape."""
    return ((100.0, 50.0) for _ in count())


def named(monitor):
    """Return the balancers that the monitor has named so far."""
    return [alarm.culprit for alarm in monitor.alarms]


def test_the_end_is_looked_at_too():
    """A balancer may have refused its first request a moment ago."""
    cluster = FakeCluster(lb2=faulty())
    cluster.clock = SimClock()
    with BadDigestMonitor(cluster, clock=float).watch() as monitor:
        assert named(monitor) == []
    assert named(monitor) == ["lb-2"]


def test_each_culprit_is_named_once():
    """A balancer is named once, with the time of the first check that found it."""
    seconds = count(7)
    monitor = BadDigestMonitor(FakeCluster(lb2=faulty()), clock=lambda: next(seconds))
    for _ in range(5):
        monitor.look()
    assert named(monitor) == ["lb-2"]
    assert monitor.alarms[0].at_s == 7


@pytest.mark.parametrize(
    ("counts", "of_one_client", "culprits"),
    [
        ((100.0, 50.0), 50.0, []),
        ((100.0, 50.0), 49.0, []),
        ((100.0, 50.0), 30.0, ["lb-2"]),
        ((60.0, 10.0), 5.0, ["lb-2"]),
        ((65.0, 5.0), 0.0, []),
    ],
)
def test_a_single_broken_client_is_not_its_balancers_fault(counts, of_one_client, culprits):
    """That client's refused requests do not count:
    a faulty balancer also damages those of other clients.
    """
    cluster = FakeCluster(lb2=iter([counts]))
    samples = cluster.controls["lb-2"].metrics()
    cluster.controls["lb-2"].metrics = lambda: [
        *samples,
        MetricSample(ONE_CLIENT, {}, of_one_client),
    ]
    monitor = BadDigestMonitor(cluster, clock=lambda: 0.0)
    monitor.look()
    assert named(monitor) == culprits


def test_good_balancers_are_not_named():
    """If all balancers have the same counts, none is named."""
    monitor = BadDigestMonitor(
        FakeCluster(lb1=faulty(), lb2=faulty(), lb3=faulty()), clock=lambda: 0.0
    )
    monitor.look()
    assert named(monitor) == []


def test_switched_off_it_does_nothing():
    """Without the defence, neither a direct call nor the thread scrapes a balancer.

    The thread ends with the block.
    """
    cluster = FakeCluster(on=False, lb2=faulty())
    threads = set(threading.enumerate())
    with BadDigestMonitor(cluster, clock=lambda: 0.0).watch() as monitor:
        monitor.look()
    assert set(threading.enumerate()) <= threads  # those of earlier tests may have ended
    assert named(monitor) == []
    assert [control.scrapes for control in cluster.controls.values()] == [0, 0, 0]


def test_both_counts_come_from_one_scrape():
    """A check scrapes each balancer once: with two scrapes, refusals could exceed requests."""
    growing = ((float(n), float(n)) for n in count(1))
    cluster = FakeCluster(lb2=growing)
    monitor = BadDigestMonitor(cluster, clock=lambda: 0.0)
    for _ in range(9):
        monitor.look()
    assert monitor.errors == []
    assert named(monitor) == ["lb-2"]
    assert [control.scrapes for control in cluster.controls.values()] == [9, 9, 9]


def test_silent_balancer_does_not_hide_the_others():
    """A balancer that does not answer is skipped."""
    silent = (NodeSilentError("lb-1: no answer") for _ in count())
    monitor = BadDigestMonitor(FakeCluster(lb1=silent, lb2=faulty()), clock=lambda: 0.0)
    monitor.look()
    assert (named(monitor), monitor.errors) == (["lb-2"], [])


def test_errors_are_kept_once_and_the_monitor_goes_on():
    """Each different error is reported once, up to a limit, and the next check may succeed."""
    rubbish = iter([ValueError("rubbish"), ValueError("rubbish"), (1.0, 2.0), *[(100.0, 50.0)] * 3])
    monitor = BadDigestMonitor(FakeCluster(lb2=rubbish), clock=lambda: 0.0)
    for _ in range(4):
        monitor.look()
    assert [error.partition(":")[0] for error in monitor.errors] == ["ValueError"] * 2
    assert "rubbish" in monitor.errors[0]
    assert "lb-2" in monitor.errors[1]
    assert named(monitor) == ["lb-2"]
    different = (ValueError(str(n)) for n in count())
    monitor = BadDigestMonitor(FakeCluster(lb2=different), clock=lambda: 0.0)
    for _ in range(30):
        monitor.look()
    assert len(monitor.errors) == 10


def test_two_looks_at_a_time_name_a_culprit_once():
    """The alarm is raised once even if two threads check at the same time."""
    both = threading.Barrier(2)

    class Meeting(FakeControl):
        def metrics(self):
            both.wait(10)
            return [MetricSample(REQUESTS, {}, 100.0), MetricSample(REJECTED, {}, 50.0)]

    cluster = FakeCluster()
    cluster.controls["lb-2"] = Meeting(clean())
    monitor = BadDigestMonitor(cluster, clock=lambda: 0.0)
    other = threading.Thread(target=monitor.look)
    other.start()
    monitor.look()
    other.join()
    assert (named(monitor), monitor.errors) == (["lb-2"], [])


@pytest.mark.parametrize("first", [None, ValueError("rubbish")])
def test_the_monitor_looks_by_itself(first):
    """Inside its block the monitor keeps checking, even after a check failed."""
    cluster = FakeCluster(lb3=chain([first] if first else [], faulty()))
    cluster.clock = SimClock()
    with BadDigestMonitor(cluster, clock=lambda: 0.0).watch() as monitor:
        cluster.clock.pause(4.5 * EVERY_S)
        assert cluster.controls["lb-3"].scrapes == 4
        assert named(monitor) == ["lb-3"]
    assert len(monitor.errors) == (first is not None)


def test_alarms_of_gossip_nodes_have_the_runs_seconds():
    """Each alarm has the defence that raised it and its culprit."""
    line = Observation(
        1002.5, "gossip-1", "alarm", {"defence": "gossip-alarm", "culprit": "gossip-3"}
    )
    cluster = SimpleNamespace(observers=SimpleNamespace(seen={"alarm": [line]}.get))
    assert gossip_alarms(cluster, start=1000.0) == (
        Alarm(name="gossip-alarm", culprit="gossip-3", at_s=2.5),
    )
