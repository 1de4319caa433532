"""Each step of a plan needs its own symptom, and has its own recovery."""

import pytest

from straybit import (
    BitFlip,
    InvalidTrial,
    Isolate,
    Kill,
    OneWayCut,
    Pause,
    Split,
    Step,
    Toxic,
    TrialFailed,
)
from straybit.chaos.checkers.recovery import check_recoveries
from straybit.chaos.cluster import with_workload
from straybit.targets.reference.system import ClusterSystem
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_faults.flip import FlipIdError
from straybit_nodes.topology import Topology

from .memory import NODES, as_workload, replicas

THREE_KILLS = [Step(Kill(node), at_s=6 * turn, for_s=1) for turn, node in enumerate(NODES)]


def see_only(cluster, node):
    """Replace the probes by one that misses the absence of all other nodes."""

    def probe(_):
        return [] if cluster.in_service(node) else [f"{node} is down"]

    cluster.use_system(ClusterSystem(cluster, steady=probe))


@pytest.mark.parametrize(
    "plan",
    [
        [Kill("gossip-2")],
        [Kill("gossip-1"), Kill("gossip-2")],
        [Step(Kill("gossip-1"), for_s=1), Step(Kill("gossip-2"), at_s=1, for_s=1)],
    ],
    ids=["alone", "beside", "after"],
)
def test_evidence_about_one_node_says_nothing_about_another(simulated, plan):
    """A probe that did not miss a node cannot see it return."""
    see_only(simulated, "gossip-1")
    trial = simulated.trial(*plan)
    trial.play()
    with pytest.raises(InvalidTrial, match=r"(notice.* the outage of|no probe named) gossip-2,"):
        trial.expect_recovered()


def test_a_probe_that_names_each_node_times_both(simulated):
    """The correct twin."""
    trial = simulated.trial(Kill("gossip-1"), Kill("gossip-2"))
    trial.play()
    trial.expect_recovered()


def test_three_kills_in_a_row_are_each_timed(simulated):
    """None of the times includes the later kills."""
    trial = simulated.trial(*THREE_KILLS)
    trial.play()
    trial.expect_recovered(within_s=3)
    began = [period.began - trial.started_at for period in trial.history.faults]
    assert began == pytest.approx([0, 6, 12], abs=1.5)
    timed = {bounds.fault for bounds in check_recoveries(trial.history)}
    assert timed >= {f"the outage of {node}" for node in NODES}


def test_a_slow_recovery_in_the_middle_fails_and_is_named(simulated):
    """The later recoveries are quick."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes), simulated.trial() as trial:
        for name, node in zip(NODES, nodes, strict=True):
            with simulated.fault(Kill(name)):
                trial.watch(1)
            node.is_read_only = name == "gossip-2"
            trial.watch(4)
            node.is_read_only = False
            trial.watch(2)
    trial.expect_recovered(within_s=6)
    with pytest.raises(TrialFailed, match="That was after the outage of gossip-2"):
        trial.expect_recovered(within_s=3)


@pytest.mark.parametrize(
    "fault",
    [Isolate("gossip-2"), Pause("gossip-2"), Toxic("latency", "gossip-1:gossip-2", latency=1)],
    ids=str,
)
@pytest.mark.parametrize("in_trial", [True, False])
def test_any_fault_can_last_for_a_block(simulated, fault, in_trial):
    """It has a receipt, and nothing of it is left."""
    if in_trial:
        with simulated.trial() as trial, simulated.fault(fault):
            trial.watch(1)
        trial.expect_recovered()
    else:
        with simulated.fault(fault):
            simulated.clock.pause(1)
    (period,) = simulated._fault_log.periods
    assert period.receipts
    assert not simulated.proxy.doubts()
    assert not simulated.away()


def test_a_flip_in_a_later_step_is_judged(simulated):
    """These nodes have no CRC."""
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    with pytest.raises(TrialFailed, match="SPREAD"):
        simulated.trial(Step(flip, at_s=2)).play()


def test_a_trial_without_a_fault_judges_the_data(simulated):
    """The record names the checker that decided."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes):
        passed = simulated.trial().play(watch_s=1)
        with simulated.trial() as trial:
            nodes[2].data.popitem()
            trial.expect_outcome("SILENT")
    assert (passed.outcome, passed.decided_by) == ("MASKED", "no-harm")
    assert "acknowledged writes are intact" in passed.why
    assert trial.record.decided_by == "ledger"


@pytest.mark.parametrize("times", [{"at_s": -1}, {"for_s": float("nan")}, {"at_s": "5s"}])
def test_the_times_of_a_step_are_seconds(times):
    """The error comes where the step is written."""
    with pytest.raises(FlipIdError, match="must be seconds"):
        Step(Kill("gossip-1"), **times)


@pytest.mark.slow
def test_reading_many_objects_back_is_no_part_of_a_recovery():
    """The model's workload needs a request for each of them."""
    kills = [Step(Kill(f"storage-{number}"), at_s=5 * number, for_s=1) for number in (1, 2, 3)]
    with SimBackend() as backend:
        cluster = backend.start(Topology.sized(eu=(3, 1)))
        with with_workload(cluster):
            trial = cluster.trial(Toxic("latency", "storage-1:storage-2", latency=1), *kills)
            trial.play(watch_s=20)
        trial.expect_recovered(within_s=2)


def test_a_step_can_wait_until_the_cluster_is_back(simulated):
    """Its time counts from the first good probe."""
    back_at = simulated.clock.now() + 4

    def probe(_):
        is_starting = simulated.struck and simulated.clock.now() < back_at
        return ["gossip-1 is starting"] if is_starting else simulated.away()

    simulated.use_system(ClusterSystem(simulated, steady=probe))
    pause = Step(Pause("gossip-2"), when_back=True, at_s=1, for_s=1)
    trial = simulated.trial(Step(Kill("gossip-1"), for_s=1), pause)
    trial.play()
    trial.expect_recovered()
    assert trial.history.faults[1].began == pytest.approx(back_at + 1.2, abs=0.2)
    with pytest.raises(FlipIdError, match="put that in a Step with for_s"):
        simulated.trial(Kill("gossip-1"), pause)


def test_a_split_cuts_only_between_its_sides(simulated):
    """A service on both sides belongs to the first."""
    both = Split("gossip-1", ["gossip-1", "gossip-2"]).bind(simulated._site)
    assert both.cut_links == ["gossip-1:gossip-2", "gossip-2:gossip-1"]
    one_way = OneWayCut(["gossip-1", "gossip-2"], "eu").bind(simulated._site)
    assert one_way.cut_links == ["gossip-1:gossip-3", "gossip-2:gossip-3"]
    with pytest.raises(FlipIdError, match="no link"):
        simulated.trial(Split("eu", "eu"))
