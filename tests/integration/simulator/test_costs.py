"""A trial on the model waits and sends only as much as its verdict needs."""

import pytest

from straybit import BitFlip, Kill
from straybit.chaos.checkers.ledger import check_ledger, store_logs
from straybit.chaos.cluster import with_workload
from straybit.chaos.history.operations import Origin, TrialStage
from straybit.chaos.steady import PROBES
from straybit.target import QUIET_S
from straybit_nodes.gossip.checks import Checks

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


def run_flip(model):
    """Return a finished trial, and for how long it has kept its flip."""
    with model.trial(FLIP) as trial:
        trial.expect_outcome("DETECTED", "NOTICED", "SPREAD")
    return trial, trial.history.reverted - trial.history.start


def test_a_refused_flip_needs_no_time_to_spread(cluster):
    """The views are still compared in each round of the recovery."""
    trial, held_s = run_flip(cluster(defences=["gossip-crc"]))
    assert held_s < QUIET_S
    stages = [reading.stage for reading in trial.history.states]
    assert stages.count(TrialStage.RECOVERY) >= PROBES


def test_a_flip_that_is_logged_and_believed_gets_its_time(cluster, monkeypatch):
    """A notice alone rules nothing out."""
    filter_state = Checks.filter_state

    def only_log(self, entries, *rest):
        filter_state(self, entries, *rest)
        return entries

    monkeypatch.setattr(Checks, "filter_state", only_log)
    trial, held_s = run_flip(cluster(defences=["entry-digest"], recovered_s=0.5))
    assert trial.record.detected_by == ("entry-digest",)
    assert trial.record.blast_radius > 1
    assert held_s >= QUIET_S


@pytest.mark.parametrize("fault", [FLIP, Kill("lb-1")], ids=["flip", "kill"])
def test_the_workload_rests_while_probes_pass(cluster, fault):
    """It writes once more afterwards, and then reads every write through every balancer."""
    model = cluster(defences=["gossip-crc"])
    with with_workload(model), model.trial(fault) as trial:
        trial.watch(1)
    rounds = [one for one in trial.history.rounds(TrialStage.RECOVERY) if not one.is_audit]
    since, until = rounds[1 - PROBES].began, rounds[-1].began
    origins = {one.origin for one in trial.history.log if since <= one.began <= until}
    assert origins == {Origin.PROBE}
    for store in store_logs(trial.history):
        assert store.writes[-1].began > until
        assert check_ledger(store).read_through == store.layout.writers
