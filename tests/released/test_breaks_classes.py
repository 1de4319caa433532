"""`Cluster`, `Trial` and histories keep their earlier arguments and attributes."""

import subprocess
import sys

import pytest

from straybit import Cluster
from straybit.backends.clock import LIVE
from straybit.compat.machines import OneByOneMachines


class Machines:
    """A user's machines for 0.5 and 0.6, which note each call."""

    def __init__(self):
        self.calls = []

    def names(self):
        return ["a", "b"]

    def kill(self, name):
        self.calls.append(f"kill {name}")

    def stop(self, name):
        self.calls.append(f"stop {name}")

    def start(self, name, *, wait):
        self.calls.append(f"start {name}")

    def pause(self, name):
        self.calls.append(f"pause {name}")

    def unpause(self, name):
        self.calls.append(f"unpause {name}")


class LaterMachines(Machines):
    """In 0.7, `stop` was called `terminate`."""

    terminate = Machines.stop
    stop = None


def cluster_on(machines):
    return Cluster(machines, network=object(), groups={"both": ["a", "b"]}, clock=LIVE)


@pytest.mark.parametrize("machines_type", [Machines, LaterMachines])
def test_own_machines_kill_and_restart_a_group(machines_type):
    """They get one name at a time."""
    machines = machines_type()
    cluster = cluster_on(machines)
    cluster.kill("both")
    cluster.restart("both")
    assert machines.calls == ["kill a", "kill b", "stop a", "stop b", "start a", "start b"]


def test_own_machines_pause_and_resume_a_group():
    """They get one name at a time."""
    machines = Machines()
    cluster = cluster_on(machines)
    cluster.pause("both")
    cluster.unpause("both")
    assert machines.calls == ["pause a", "pause b", "unpause a", "unpause b"]


def test_own_machines_need_no_groups_and_no_clock():
    """Both have been optional since 0.7."""
    machines = Machines()
    Cluster(machines, network=object()).kill("a")
    assert machines.calls == ["kill a"]


def test_own_machines_start_without_wait():
    """A fault may leave out `wait`, which had no default until 0.6."""
    machines = Machines()
    OneByOneMachines(machines).start("a")
    assert machines.calls == ["start a"]


def test_a_trial_can_still_be_mixed(play):
    """`is_mixed=True` of 0.7 adds the hot keys."""
    result = play(
        """
        import pytest
        from straybit import Trial
        from straybit_nodes.topology import Region, Topology

        @pytest.fixture
        def straybit_target():
            return Topology((Region("eu", 3, 1),))

        @pytest.mark.parametrize("is_mixed", [True, False])
        def test_mixed(cluster, is_mixed):
            with Trial(cluster.system, plan=[], workloads=cluster._workloads, is_mixed=is_mixed) as trial:
                pass
            assert bool(trial.history.hot_keys) == is_mixed
        """
    )
    result.assert_outcomes(passed=2)


@pytest.mark.parametrize(
    "entry",
    [
        "from straybit import scenario",
        "from straybit.trial import Trial",
        "from straybit.testing import Trials",
        "import straybit.pytest_plugin.starting",
    ],
)
def test_every_way_into_the_package_extends_the_classes(entry):
    """A program needs only one of these imports, so each runs in a new process."""
    script = (
        f"{entry}\n"
        "from straybit.chaos.history.records import TrialHistory\n"
        "history = TrialHistory(budgets={})\n"
        "print(history.data, history.operations)"
    )
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "[] []\n"
