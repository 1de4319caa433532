"""A system is steady after a series of evenly spaced good probes.

A bad probe restarts the series.
"""

import itertools
import threading
from types import SimpleNamespace

import pytest

from straybit.chaos.steady import NotSteadyError
from straybit.chaos.workload.recorder import OperationLog
from straybit.chaos.workload.s3_clients import Reply
from straybit.targets.reference import probe as steady
from straybit.targets.reference.probe import wait_steady
from straybit.targets.reference.virtual.clock import SimClock

NOBODY = SimpleNamespace(clock=SimClock())
"""A cluster that has only a clock, on which waiting takes no time."""


@pytest.fixture
def probed(monkeypatch):
    """Probes that answer from a list, the last of it for ever; notes when each was made."""
    made = []

    def use(*answers):
        left = itertools.chain(answers, itertools.repeat(answers[-1]))

        def probe(_cluster, _names):
            made.append(NOBODY.clock.now())
            return next(left)

        monkeypatch.setattr(steady, "probe_steady", probe)
        return made

    return use


def test_five_good_probes_are_steady(probed):
    """Five good probes in a row are steady, and they began at least 100 ms apart."""
    made = probed(())
    found = wait_steady(NOBODY)
    assert len(made) == found.probes == 5
    assert found.since <= made[0]
    assert found.at >= made[-1]
    assert found.at - found.since > 0.3999  # four times 100 ms


def test_bad_probe_starts_the_row_again(probed):
    """A bad probe after four good ones makes five more necessary."""
    made = probed((), (), (), (), ("lb-1 is dead",), ())
    found = wait_steady(NOBODY, every_s=0.001)
    assert len(made) == 10
    assert made[4] < found.since <= made[5]


def test_slow_probes_that_find_nothing_wrong_are_steady(probed):
    """A series of good probes is completed when time has run out; a bad one ends it."""
    probed(())
    assert wait_steady(NOBODY, budget_s=0, every_s=0.001).probes == 5
    probed((), (), ("a is held",))
    with pytest.raises(NotSteadyError, match="a is held"):
        wait_steady(NOBODY, budget_s=0, every_s=0.001)


def test_what_is_missing_is_reported(probed):
    """NotSteadyError gives the budget and what was missing."""
    probed(("a is held", "b is held", "c is held", "d is held"))
    with pytest.raises(
        NotSteadyError,
        match=r"not steady within 0.05 s: a is held; b is held; c is held and 1 more",
    ):
        wait_steady(NOBODY, budget_s=0.05, every_s=0.001)


def test_three_lines_are_reported_in_full():
    """Up to three reasons are shown in full, and only further ones are counted."""
    assert str(NotSteadyError(1.5, ("a", "b", "c"))) == "not steady within 1.5 s: a; b; c"


class Balancer:
    """A client of a balancer that answers as a test sets it, and else as a good one does."""

    def __init__(self, **replies):
        self.replies = replies
        self.buckets = []
        self.bodies = []
        self.closed = False

    def create_bucket(self, bucket):
        self.buckets.append(bucket)
        return self.replies.get("create_bucket", Reply(True))

    def put(self, _bucket, _key, body):
        self.bodies.append(body)
        return self.replies.get("put", Reply(True))

    def get(self, _bucket, _key):
        return self.replies.get("get", Reply(True, body=self.bodies[-1]))

    def close(self):
        self.closed = True


def behind(balancer):
    """As much of a cluster as a probe needs, with one balancer.

    `asked` is how its views were looked at.
    """
    kept, asked = {}, []
    return SimpleNamespace(
        endpoints=lambda: {"lb-1": "http://lb-1"},
        side_by_side=lambda work, names: {name: work(name) for name in names},
        find_disagreements=lambda names, **how: asked.append((names, how)) or (),
        keep=lambda name, make: kept.setdefault(name, kept.get(name) or make()),
        harness_client=lambda _: balancer,
        clock=SimClock(),
        probe_log=OperationLog(),
        probe_locks={"lb-1": threading.Lock()},
        kept=kept,
        asked=asked,
    )


@pytest.mark.parametrize(
    ("replies", "lines"),
    [
        ({}, ()),
        (
            {"create_bucket": Reply(False, 503, "SlowDown")},
            ("create bucket through lb-1 failed: 503 SlowDown",),
        ),
        (
            {"put": Reply(False, 0, "ReadTimeoutError")},
            ("put through lb-1 failed: no reply ReadTimeoutError",),
        ),
        (
            {"get": Reply(False, 200, noticed_by="client:checksum")},
            ("get through lb-1 failed: 200 client:checksum",),
        ),
        (
            {"get": Reply(True, body=b"other")},
            ("a get through lb-1 returned a different body than was written",),
        ),
    ],
)
def test_what_goes_wrong_with_a_request_is_reported(replies, lines):
    """A probe writes a value, reads it back, and reports what went wrong."""
    assert steady.probe_steady(behind(Balancer(**replies))) == lines


def test_each_probe_writes_a_new_value_into_one_bucket():
    """Each probe writes a new value, so stale reads are noticed,
    and skips balancers that were not asked for.
    """
    balancer = Balancer()
    cluster = behind(balancer)
    assert steady.probe_steady(cluster) == steady.probe_steady(cluster, ["lb-1"]) == ()
    assert (len(balancer.buckets), len(set(balancer.bodies))) == (1, 2)
    assert steady.probe_steady(cluster, ["gossip-1"], tolerate_away=True) == ()
    assert len(balancer.bodies) == 2
    assert [names for names, _ in cluster.asked] == [None, ["lb-1"], ["gossip-1"]]
    assert [how["tolerate_away"] for _, how in cluster.asked] == [False, False, True]
    (prober,) = cluster.kept.values()
    prober.close()
    assert balancer.closed
