"""The driver on three nodes, any of which could answer for another."""

import json

import pytest
from drafting import prepare

from straybit import Compose
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

from .rest import CURL, put

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

VALUE = b"a-value-that-only-this-test-writes"


def test_a_node_reads_only_its_own_copy(project):
    """Once that is taken away, its reads fail, although an application still gets the value."""
    stores = {"search": {"kind": "opensearch", "nodes": ["search-1", "search-2", "search-3"]}}
    description = json.dumps({"copy": False, "stores": stores})
    project.start(f"{prepare(project, 'opensearch')}x-straybit: {description}")
    curl = CURL["opensearch"]
    with start_target(Compose(project.compose_file)) as system:
        cluster = cluster_of(system)
        (store,) = system.data.stores
        assert store.path.replicas == set(store.nodes)
        leader = cluster.leader()
        assert f"p {leader}" in cluster.exec(leader, f"{curl}/_cat/shards?h=prirep,node")

        replica = max(store.nodes.keys() - {leader})
        with store.connection(replica) as driver:
            index = driver.run.name
            driver.put("first", VALUE)
            assert VALUE.decode() in cluster.exec(leader, f"{curl}/{index}/_doc/first")
            assert driver.read(["first", "second"]) == {"first": VALUE}

            exclusion = {"index.routing.allocation.exclude._name": replica}
            put(project, "opensearch", f"{index}/_settings", exclusion, leader)
            cancel = {"commands": [{"cancel": {"index": index, "shard": 0, "node": replica}}]}
            cluster.exec(replica, f"{curl}/_cluster/reroute --fail --json '{json.dumps(cancel)}'")

            assert driver.get("first") == VALUE
            with pytest.raises(OSError, match="no_shard_available"):
                driver.read(["first"])
            with pytest.raises(OSError, match=r"1 of 3 replicas .*allocation\.exclude"):
                driver.require_health()

    indices = f"{curl}/_cat/indices?expand_wildcards=all"
    assert index not in project.run(f"docker compose exec -T {leader} {indices}")
