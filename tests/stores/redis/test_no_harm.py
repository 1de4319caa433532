"""straybit's writes fill neither a cache nor its container."""

import re

import pytest
from store_clusters import start_driven

from straybit import InvalidTrial, Kill
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.cluster import with_workload
from straybit.targets.cluster import cluster_of

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def remarks_of_trial(cluster, seconds=2):
    with with_workload(cluster), cluster.trial() as trial:
        trial.watch(seconds)
    trial.expect_recovered()
    return str(describe_data(trial.history))


def test_a_cache_evicts_no_key_of_the_user(project):
    """A trial without room has no verdict."""
    command = "redis-server --appendonly yes --maxmemory-policy allkeys-lru"
    service = {"image": "straybit-store:redis", "command": command}
    with start_driven(project, service, kind="redis") as system:
        cluster = cluster_of(system)
        cluster.exec("db", "redis-cli config set maxmemory 4mb")
        assert "to stay well below maxmemory on db" in remarks_of_trial(cluster, seconds=8)
        assert "evicted_keys:0" in cluster.exec("db", "redis-cli info stats")

        cluster.exec("db", "redis-cli config set maxmemory-policy noeviction maxmemory 1")
        with pytest.raises(InvalidTrial, match="maxmemory on db leaves too little room"):
            with with_workload(cluster), cluster.trial(Kill("db")):
                pass


def test_the_load_stays_below_the_memory_of_a_container(project):
    """The kernel would kill Redis, which has no limit of its own."""
    service = {"image": "straybit-store:redis"}
    with start_driven(project, service | {"mem_limit": "32m"}, kind="redis") as system:
        remarks = remarks_of_trial(cluster_of(system))
    rate = re.search(r"only (\d+) writes a second, to stay well below mem_limit on db", remarks)
    assert 50 < int(rate[1]) < 114, "114 would mean that Redis itself needs no memory"
