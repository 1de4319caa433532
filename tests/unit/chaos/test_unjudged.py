"""From when `expect_recovery` counts the time, and collects the evidence."""

from unittest.mock import Mock

import pytest

from straybit import Kill, Pause, TrialFailed
from straybit.chaos.by_hand import ManualFaults
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.site import Site
from straybit.chaos.trial.target_view import TargetView
from straybit.chaos.trial.trials import Trials
from straybit.chaos.trial.workloads import Workloads
from straybit.chaos.unjudged import UnjudgedFaults

from .conftest import FakeCluster
from .trial.test_own_system import Shop


class Bench:
    """The parts of a cluster that apply faults and judge repairs."""

    def __init__(self):
        self.backend = FakeCluster()
        self.clock = self.backend.clock
        self.shop = Shop(self.backend)
        self.trials = Trials(self.shop)
        self.machines = Mock()
        log = FaultLog(self.clock, lambda: self.unjudged.begin_recording(self.trials, self.view))
        self.unjudged = UnjudgedFaults(log, Workloads(self.clock, log, 1))
        self.site = Site(self.machines, Mock(), {}, nodes=lambda: ["db", "web"])
        self.hosts = ManualFaults(self.site, log)

    @property
    def view(self):
        return TargetView(self.shop, steady=lambda: self.shop.steady())  # noqa: PLW0108 - tests replace it

    def fault(self, value):
        return self.hosts.lasting(value.bind(self.site))

    def time_repair(self):
        """Return the time of a recovery whose repair works at once."""
        self.shop.steady = lambda: ["db is down"]
        with self.unjudged.judged_by_repair(self.trials, self.view, budget_s=60):
            self.shop.steady = list
        return self.trials.recoveries[-1].took_s


@pytest.fixture
def bench():
    return Bench()


def test_a_recovery_begins_when_the_last_fault_ends(bench):
    """It is over once the system was seen to work."""
    with bench.fault(Pause("db")):
        with bench.fault(Pause("web")):
            pass
        bench.clock.pause(2)
        assert bench.time_repair() == 0
        bench.clock.pause(1)
    bench.clock.pause(3)
    assert bench.time_repair() == 3
    assert bench.time_repair() == 0


@pytest.mark.parametrize("fault", [Kill, Pause])
def test_an_outage_ends_before_the_service_has_started(bench, fault):
    """The start is part of the recovery."""
    bench.machines.start = lambda name, wait: bench.clock.pause(4)
    bench.hosts.begin(fault("db"))
    bench.clock.pause(1)
    bench.hosts.restart("db")
    assert bench.time_repair() == 4


def test_a_timed_restart_does_not_wait_for_the_service(bench):
    """The probes tell sooner when it works."""
    with bench.hosts.timed():
        bench.hosts.restart("db")
    bench.hosts.restart("db")
    assert [call.kwargs["wait"] for call in bench.machines.start.call_args_list] == [False, True]


def test_a_crash_during_the_fault_fails_only_the_next_recovery(bench):
    """An exit from before the fault does not count."""
    bench.backend.ended.append("migration")
    with bench.fault(Pause("db")):
        bench.backend.ended.append("web")
    with pytest.raises(TrialFailed, match=r"^web exited$"):
        bench.time_repair()
    bench.time_repair()


def test_the_baseline_is_the_state_before_the_fault(bench):
    """What the fault changed before `expect_recovery` began is not normal."""
    bench.shop.state = lambda: {"web": {"price": 5}}
    with bench.fault(Pause("db")):
        bench.shop.state = lambda: {"web": {"price": 7}}
    with pytest.raises(TrialFailed, match="web holds price = 7 instead of 5"):
        bench.time_repair()
