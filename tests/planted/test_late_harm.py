"""A cluster that breaks after its recovery fails the run, which names the last fault."""

import json
import os
import shutil
from pathlib import Path

import pytest

from straybit import Kill, Pause, TrialFailed
from straybit.chaos.trial.late_harm import LateHarmWatch

from .memory import as_workload, replicas

DEFECTS = {
    "gossip-2 no longer takes writes": lambda nodes: vars(nodes[1]).update(is_read_only=True),
    "gossip-3 no longer shows new writes": lambda nodes: nodes[0].followers.pop(),
    "gossip-1 cannot be read": lambda nodes: vars(nodes[0]).update(read=None),
}


@pytest.fixture
def nodes(simulated):
    """A store that has recovered from a kill a few seconds ago."""
    simulated.system.trials.late_harm = LateHarmWatch()
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.followers = list(nodes)
    with as_workload(simulated, nodes):
        simulated.trial(Kill("gossip-1")).play()
        simulated.clock.pause(3)
        yield nodes


@pytest.mark.parametrize("problem", DEFECTS)
def test_the_next_trial_fails_and_names_the_last_fault(simulated, nodes, problem):
    """The health probes do not see these defects."""
    DEFECTS[problem](nodes)
    with pytest.raises(TrialFailed, match=rf"recovered from Kill\(host='gossip-1'\): {problem}"):
        simulated.trial(Pause("gossip-3")).play()


def test_data_that_the_test_erases_is_no_late_harm(simulated, nodes):
    """The correct twin."""
    for node in nodes:
        node.data.clear()
    assert simulated.trial(Pause("gossip-3")).play().outcome == "MASKED"


TARGET = """
from pathlib import Path
from written import RunningCluster, SmallCluster

class Relapsing(RunningCluster):
    def steady(self):
        return ["gossip-2 is stuck"] if Path("stuck").exists() else super().steady()

class Target(SmallCluster):
    def start(self, backend):
        return Relapsing(super().start(backend).addresses)
"""
FIRST_TEST = """
import threading
from pathlib import Path
from straybit import Pause

def test_a_pause(cluster):
    cluster.trial(Pause("gossip-2")).play()
"""
STUCK = "Path('stuck').touch()"
LATER = "threading.Event().wait(1)"
ENDINGS = {
    "in the same test": f"    {STUCK}",
    "before the next test": f"def test_wait(): {STUCK}; {LATER}\ndef test_next(cluster): pass",
    "at the end of the run": f"def test_wait(): {STUCK}; {LATER}",
}


def run_suite(pytester, ending):
    for name in ("node.py", "written.py"):
        shutil.copy(Path(__file__).parents[1] / "contract" / name, pytester.path)
    pytester.makepyfile(relapsing=TARGET, test_it=FIRST_TEST + ending)
    return pytester.runpytest_subprocess(
        "--straybit-target=relapsing:Target", "--straybit-report=out"
    )


@pytest.mark.slow
@pytest.mark.parametrize("moment", ENDINGS)
def test_the_run_fails_and_names_the_last_fault(pytester, moment):
    """That is a failure, and not a missing verdict. The report says so, too."""
    result = run_suite(pytester, ENDINGS[moment])
    assert (result.ret, result.parseoutcomes().get("failed")) == (1, 1), result.stdout.str()
    result.stdout.fnmatch_lines(["*recovered from Pause(host='gossip-2'): gossip-2 is stuck*"])
    report = json.loads((pytester.path / "out" / "result.json").read_text())
    assert "failed" in [test["status"] for test in report["tests"]]


@pytest.mark.slow
def test_what_a_test_breaks_on_purpose_is_no_late_harm(pytester):
    """The correct twin."""
    result = run_suite(pytester, f"    cluster.kill('gossip-3'); {LATER}")
    assert result.ret == 0, result.stdout.str()


OWN_POOLS = """
import threading
from contextlib import closing
import pytest
from straybit import Pause
from straybit.targets.reference.clusters import Clusters

@pytest.fixture
def straybit_systems():
    with closing(Clusters()) as systems:
        yield systems
    threading.Event().wait(1)

def test_a_pause(cluster):
    cluster.trial(Pause("replica")).play()

def test_next(cluster): pass
"""


@pytest.mark.docker
def test_a_cluster_that_its_fixture_has_stopped_is_no_late_harm(
    pytester, docker_engine, monkeypatch
):
    """A suite may have a pool for each test or module."""
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-pools-{os.getpid()}")
    pytester.makepyfile(OWN_POOLS)
    target = Path(__file__).with_name("pairs") / "compose.yaml"
    pytester.runpytest_subprocess(f"--straybit-target={target}").assert_outcomes(passed=2)
