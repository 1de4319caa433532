"""In a store without shards, no node gets by without a copy."""

import pytest

from straybit import InvalidTrial, Kill, TrialFailed
from straybit.chaos.errors import TargetError
from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.chaos.trial.late_harm import LateHarmWatch

from . import test_two_stores
from .memory import IDS, NODES, as_workload, replicas

cluster = test_two_stores.cluster


def surveyed(cluster, nodes, **answers):
    node = NodeSurvey(**{"is_sharded": False, **answers})
    survey = StoreSurvey(name="memory", nodes=dict.fromkeys(NODES, node))
    return as_workload(cluster, nodes, kinds=IDS, survey=lambda _: survey)


@pytest.fixture
def nodes(cluster):
    """Only the first one takes writes."""
    nodes = replicas(cluster.clock)
    nodes[1].is_read_only = nodes[2].is_read_only = True
    return nodes


def test_a_replica_that_shows_nothing_cannot_pass(cluster, nodes):
    """Its filter is named. Among shards, such a node is no error."""
    nodes[0].followers = nodes[:2]
    with pytest.raises(TargetError, match=r"gossip-3 should have a replica.*replicate_do_db=shop"):
        with surveyed(cluster, nodes, filters=("replicate_do_db=shop",)):
            pass
    with surveyed(cluster, nodes, is_sharded=True):
        trial = cluster.trial(Kill("gossip-2"))
        trial.play()
    assert trial.history.surveys[0].name == "memory"


def test_a_replica_that_cannot_be_read_cannot_pass(cluster, nodes):
    """It could have lost everything."""

    def refuse(_):
        raise OSError("no such table")

    nodes[2].read = refuse
    with surveyed(cluster, nodes), pytest.raises(InvalidTrial, match="should have a replica, but"):
        cluster.trial(Kill("gossip-2")).play()


def test_a_replica_that_stops_between_two_trials_fails(cluster, nodes):
    """That holds without a driver, too, and for one that only began to follow after the start."""
    cluster._trials.late_harm = LateHarmWatch()  # as under pytest
    nodes[0].followers = nodes[:2]
    with as_workload(cluster, nodes, kinds=IDS):
        nodes[0].followers = nodes
        cluster.trial(Kill("gossip-2")).play()
        nodes[0].followers = nodes[:2]
        with pytest.raises(TrialFailed, match="gossip-3 no longer shows new writes"):
            cluster.trial(Kill("gossip-2")).play()
