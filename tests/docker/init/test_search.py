"""Elasticsearch and OpenSearch, with the settings and the mistakes of their users."""

import json
import re
import shlex

import pytest
from drafting import FAILOVER, PASSWORD, POWER, WRITE, prepare, run_suite, with_images

from straybit import Compose
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

from .test_drivers import VALUE, assert_conditions

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

CURL = {
    "opensearch": "curl --silent http://localhost:9200",
    "opensearch-alone": f"curl --insecure --user admin:{PASSWORD} https://localhost:9200",
    "elasticsearch-alone": f"curl --user elastic:{PASSWORD} http://localhost:9200",
}
PATIENTLY = "--silent --fail-with-body --retry 200 --retry-delay 1 --retry-all-errors"


def put(project, store, path, body, node="search"):
    curl = f"{CURL[store]}/{path} {PATIENTLY} -X PUT --json {shlex.quote(json.dumps(body))}"
    project.run(f"docker compose exec -T {node} {curl}")


def install_template(project, store, durability):
    settings = {"index.translog.durability": durability}
    template = {"index_patterns": ["orders-*"], "template": {"settings": settings}}
    put(project, store, "_index_template/orders", template)


@pytest.mark.parametrize("store", ["opensearch-alone", "elasticsearch-alone"])
def test_a_power_failure_tells_async_from_request(project, store, tmp_path):
    """Only the user's template changes, which does not match straybit's index."""
    project.start(prepare(project, store))
    install_template(project, store, "async")
    assert PASSWORD not in project.init() + project.description.read_text()
    project.edit("# may_restore", "may_restore")

    output, verdicts = run_suite(project, tmp_path / "async", "-k", POWER)
    print(output)
    assert re.match("failed SILENT .*missing on search", verdicts[POWER])
    assert "To prevent it: set `index.translog.durability` to `request`" in output

    install_template(project, store, "request")
    output, verdicts = run_suite(project, tmp_path / "request", "-k", POWER)
    print(output)
    assert verdicts[POWER].startswith("passed MASKED")


def test_a_node_reads_only_its_own_copy(project):
    """Once that is taken away, its reads fail, although an application still gets the value."""
    stores = {"search": {"kind": "opensearch", "nodes": ["search-1", "search-2", "search-3"]}}
    project.start(f"{prepare(project, 'opensearch')}x-straybit: {json.dumps({'stores': stores})}")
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
            assert_conditions(driver)
            assert VALUE.decode() in cluster.exec(leader, f"{curl}/{index}/_doc/first")
            assert driver.read(["first", "second"]) == {"first": VALUE}

            exclusion = {"index.routing.allocation.exclude._name": replica}
            put(project, "opensearch", f"{index}/_settings", exclusion, leader)
            cancel = {"commands": [{"cancel": {"index": index, "shard": 0, "node": replica}}]}
            cluster.exec(replica, f"{curl}/_cluster/reroute --fail --json '{json.dumps(cancel)}'")

            assert driver.get("first") == VALUE
            with pytest.raises(OSError, match="no_shard_available"):
                driver.read(["first"])
            with pytest.raises(OSError, match=r"1 of 3 copies .*allocation\.exclude"):
                driver.require_health()

    indices = f"{curl}/_cat/indices?expand_wildcards=all"
    assert index not in project.run(f"docker compose exec -T {leader} {indices}")


def test_a_failover_needs_a_replica(project, tmp_path):
    """One node is a dedicated cluster manager, which never has a copy."""
    manager = "node.name: search-1, node.roles: cluster_manager"
    project.start(prepare(project, "opensearch").replace("node.name: search-1", manager))
    put(project, "opensearch", "orders", {"settings": {"number_of_replicas": 0}}, "search-1")
    project.init()
    budget = "--straybit-budgets=recovered=60s"
    output, _ = run_suite(project, tmp_path / "none", "-k", FAILOVER, budget)
    assert "To prevent it: set `index.number_of_replicas`" in output, output

    put(project, "opensearch", "orders/_settings", {"number_of_replicas": 1}, "search-1")
    output, verdicts = run_suite(project, tmp_path / "one", "-k", FAILOVER)
    assert verdicts[FAILOVER].startswith("passed"), output


def test_tls_rejects_a_changed_write(project, tmp_path):
    """test_known_stores.py has the same cluster without the security plugin, which fails."""
    text = prepare(project, "opensearch").replace("store:opensearch", "store:opensearch2")
    password = f"  OPENSEARCH_INITIAL_ADMIN_PASSWORD: {PASSWORD}\n"
    project.start(with_images(re.sub(r"(  DISABLE_.*\n)+", password, text)))
    print(project.init())
    output, verdicts = run_suite(project, tmp_path / "report", "-k", WRITE)
    assert verdicts[WRITE].startswith("passed"), output


def test_a_missing_password_is_named_as_the_cause(project):
    """Without it, the image exits."""
    settings = {"discovery.type": "single-node"}
    project.write({"search": {"image": "straybit-store:opensearch2", "environment": settings}})
    output = project.run("straybit init --file compose.yaml", exit_codes=[2])
    assert "OPENSEARCH_INITIAL_ADMIN_PASSWORD" in output


@pytest.mark.parametrize("image", ["opensearch", "opensearch2"])
def test_a_node_without_its_peers_is_named_as_the_cause(project, image):
    """With the security plugin, the first attempts fail for the lack of TLS, which is no cause."""
    settings = {
        "node.name": "search",
        "discovery.seed_hosts": "127.0.0.1",
        "cluster.initial_cluster_manager_nodes": "search,second,third",
        "OPENSEARCH_INITIAL_ADMIN_PASSWORD": PASSWORD,
    }
    project.write({"search": {"image": f"straybit-store:{image}", "environment": settings}})
    output = project.init()
    assert re.search("elected (master|cluster manager)", output), output
