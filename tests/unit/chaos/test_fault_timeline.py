"""From when a recovery counts."""

from itertools import count
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from straybit.chaos.timeline import FaultTimeline

from straybit.chaos.hosts import ClusterHosts


@pytest.fixture
def timeline():
    """A timeline whose clock advances by 1 whenever a fault begins or ends."""
    return FaultTimeline(SimpleNamespace(now=count(1).__next__), lambda: None)


def test_a_recovery_begins_when_the_last_fault_ends(timeline):
    """It is over once the system was seen to work."""
    with timeline.lasting("a partition"):
        with timeline.lasting("a partition"):
            pass
        assert timeline.recovering_since() is None
    assert timeline.recovering_since() == 4
    timeline.settle()
    assert timeline.recovering_since() is None


def test_an_outage_ends_before_the_service_has_started(timeline):
    """The start is part of the recovery. A restart also ends a pause."""
    during_start = []
    machines = Mock(names=lambda: ["db"])
    machines.start = lambda name, wait: during_start.append((timeline.recovering_since(), wait))
    hosts = ClusterHosts(machines, timeline)
    hosts.kill("db")
    hosts.restart("db")
    hosts.pause("db")
    with hosts.timed():
        hosts.restart("db")
    assert during_start == [(2, True), (6, False)]
