"""Each driver on its real store, with the description that `init` drafts."""

import shlex
from base64 import b64encode

import pytest
from drafting import PASSWORD, draft_suite

from straybit import Compose, Kill, RefusedError
from straybit.chaos.cluster import with_workload
from straybit.chaos.workload.stores.connection import Kind, UnmetError
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

VALUE = b64encode(bytes(range(256)) * 24)
_REDIS = "redis-cli --no-auth-warning -a {password}"
_MARIADB = "mariadb --skip-column-names --execute"
_MYSQL_PROGRAMS = {
    "get": f"{_MARIADB} \"select value from {{run}}.{{run}} where name = 'first'\"",
    "list": f"{_MARIADB} 'show databases'",
}
OWN_PROGRAMS = {
    "redis": {
        "get": f"{_REDIS} get {{run}}:first",
        "list": f"{_REDIS} keys '*'",
        "leader": f"{_REDIS} role | grep master",
    },
    "valkey-cluster": {
        "get": "valkey-cli -p 7000 -c get {run}:first",
        "list": "valkey-cli -p 7000 keys '*'",
        "leader": "valkey-cli -p 7000 role | grep master",
    },
    "postgres": {
        "get": "psql -AtU shop postgres -c \"select encode(value, 'escape') from {run}\"",
        "list": "psql -AtU shop postgres -c 'select tablename from pg_tables'",
        "leader": "psql -AtU shop postgres -c 'select pg_is_in_recovery()' | grep f",
    },
    "mongodb": {
        "get": "mongo --quiet straybit --eval 'db.{run}.findOne({{_id: \"first\"}}).value.base64()'",
        "list": "mongo --quiet straybit --eval 'db.getCollectionNames()'",
        "leader": "mongo --quiet --eval 'db.isMaster().ismaster' | grep true",
    },
    "etcd": {"get": "etcdctl get {run}/first", "list": "etcdctl get --prefix --keys-only s"},
    "etcd-tls": {"get": "etcdctl get {run}/first", "list": "etcdctl get --prefix --keys-only s"},
    "consul": {
        "get": "consul kv get {run}/first",
        "list": "consul kv get -keys",
        "leader": "consul info | grep 'leader = true'",
    },
    "mariadb": _MYSQL_PROGRAMS | {"leader": f"{_MARIADB} 'show slave hosts' | grep ."},
    "galera": _MYSQL_PROGRAMS,
}
"""The commands that print a key, the names of all data, and succeed only in the leader."""


@pytest.mark.parametrize("name", OWN_PROGRAMS)
def test_its_own_program_confirms_the_driver(project, name):
    """Every kind of operation has its effect, a kill loses nothing, and no data is left."""
    draft_suite(project, name, is_running=True)
    with start_target(Compose(project.description)) as system:
        cluster = cluster_of(system)
        system.trials.budgets = {"recovered": 90}  # Galera first waits for the old node
        (store,) = system.data.stores
        leader = cluster.leader() if store.nodes_with(Kind.LEADER) else min(store.nodes)
        with store.connection(leader) as driver:
            names = {"run": driver.run.name, "password": PASSWORD}
            programs = {key: text.format(**names) for key, text in OWN_PROGRAMS[name].items()}
            assert_conditions(driver)

        shown = cluster.exec(leader, programs["get"])
        assert VALUE.decode() in shown or b64encode(VALUE).decode() in shown
        assert cluster.exec(leader, programs.get("leader", programs["get"]))
        assert names["run"] in cluster.exec(leader, programs["list"])
        assert store.path.replicas == set(store.nodes) or store.path.holders

        victim = max(store.nodes.keys() - {leader})
        with with_workload(cluster), cluster.trial(Kill(victim), workload="mixed") as trial:
            with store.connection(victim) as driver, pytest.raises(RefusedError):
                driver.put("refused", VALUE)
            trial.watch(2)
        trial.expect_recovered()
        assert sum(operation.is_ok for operation in trial.history.log) > 500
        leader = cluster.leader() if store.nodes_with(Kind.LEADER) else leader

    words = ["sh", "-c", programs["list"]] if "etcd" not in name else shlex.split(programs["list"])
    left = project.run(shlex.join(["docker", "compose", "exec", "-T", leader, *words]))
    assert "straybit_" not in left


def assert_conditions(driver):
    assert driver.get("first") is None
    driver.put_if("first", b"one", None)
    with pytest.raises(UnmetError):
        driver.put_if("first", b"two", None)
    with pytest.raises(UnmetError):
        driver.put_if("first", b"two", b"three")
    with pytest.raises(UnmetError):
        driver.put_if("second", b"two", b"one")
    driver.put_if("first", b"two", b"one")
    assert driver.get("first") == b"two"
    driver.delete("first")
    assert driver.get("first") is None
    driver.put("first", b"one")
    driver.put("first", VALUE)
    assert driver.get("first") == VALUE
