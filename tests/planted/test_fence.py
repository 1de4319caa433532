"""In a store that replicates one log, a loss is certain once every replica shows a later write."""

import math

import pytest

from straybit import Kill, TrialFailed

from .memory import NODES, as_workload

BUDGET_S = 5


class LogNode:
    """Applies a log in order, each entry `lag_s` after its write, and never those in `skipped`."""

    def __init__(self, clock, log):
        self.lag_s = 0.0
        self.skipped = set()
        self._clock = clock
        self._log = log

    def write(self, key, value):
        self._clock.pause(0.001)
        self._log.append((self._clock.now(), key, value))

    def read(self, keys):
        self._clock.pause(0.001)
        until = self._clock.now() - self.lag_s
        entries = (one for index, one in enumerate(self._log) if index not in self.skipped)
        return {key: value for at, key, value in entries if at <= until}


def run_trial(cluster, disturb, *, is_one_log=True):
    """Return the failure, and how long the trial went on after its block."""
    log = []
    nodes = [LogNode(cluster.clock, log) for _ in NODES]
    failure = ""
    with as_workload(cluster, nodes, replicates_one_log=is_one_log):
        try:
            with cluster.trial(Kill("gossip-1"), workload="mixed") as trial:
                trial.watch(2)
                disturb(nodes[2], log)
                ended_at = cluster.clock.now()
        except TrialFailed as error:
            failure = str(error)
    return failure, cluster.clock.now() - ended_at


def skip_a_new_key(node, log):
    node.skipped.add(max(index for index, entry in enumerate(log) if "sbkey" in entry[1]))


def skip_recent_hot_keys(node, log):
    node.skipped.update([index for index, entry in enumerate(log) if "sbhot" in entry[1]][-60:])


@pytest.mark.parametrize("is_one_log", [True, False])
@pytest.mark.parametrize(
    ("skip", "message"),
    [(skip_a_new_key, "missing on gossip-3"), (skip_recent_hot_keys, "lost an acknowledged write")],
)
def test_a_skipped_entry_is_lost_at_once(simulated, skip, message, is_one_log):
    """Any other store has its whole budget to repair that."""
    failure, took_s = run_trial(simulated, skip, is_one_log=is_one_log)
    assert message in failure
    assert (took_s < BUDGET_S) == is_one_log


def test_a_replica_that_is_only_behind_loses_nothing(simulated):
    """It shows each fence too late."""
    failure, took_s = run_trial(simulated, lambda node, _: setattr(node, "lag_s", 3))
    assert (failure, took_s > 3) == ("", True)


def test_a_replica_that_stays_behind_has_its_whole_budget(simulated):
    """Nothing proves that it will never catch up."""
    failure, took_s = run_trial(simulated, lambda node, _: setattr(node, "lag_s", math.inf))
    assert "missing on gossip-3" in failure
    assert took_s > BUDGET_S
