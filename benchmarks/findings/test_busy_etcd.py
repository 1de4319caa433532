"""etcd stays linearizable, and straybit raises no false alarm, even on a busy machine."""

import itertools
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest
from tests.stores.etcd.gateways import etcd, gateways, leader_first  # noqa: F401 - two are fixtures

from straybit import Isolate, Kill, Pause, Storm
from straybit.chaos.checkers.keys.promises import check_linearizability
from straybit.chaos.history.operations import DataModel
from straybit.chaos.storm.coverage import describe_storm


@contextmanager
def busy_loops(count):
    with ExitStack() as stack:
        for _ in range(count):
            loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(loop.kill)
        yield


@pytest.mark.parametrize("loop_count", [0, 4])
def test_etcd_is_linearizable_in_ten_faults(etcd, gateways, loop_count):  # noqa: F811 - fixtures
    """Every second one hits the leader."""
    faults = itertools.islice(itertools.cycle([Isolate, Kill, Pause]), 10)
    with busy_loops(loop_count):
        for number, fault in enumerate(faults):
            with etcd.trial(fault(leader_first(gateways)[number % 2]), workload="mixed") as trial:
                trial.expect_available(within_s=30)
                trial.watch(3)
            trial.expect_linearizable()
            assert not trial.history.layouts_of(DataModel.MIXED)[0].left_out
            print(trial.summary, check_linearizability(trial.history))


def test_a_storm_raises_no_false_alarm(etcd):  # noqa: F811 - a fixture
    """The machine is busy throughout."""
    with busy_loops(4), etcd.trial(Storm()) as trial:
        trial.expect_linearizable()
    print(*describe_storm(trial.record), sep="\n")
    trial.expect_recovered()
