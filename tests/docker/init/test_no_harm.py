"""On real stores in containers, straybit's writes fill nothing, and break nobody."""

import json
import re
import shlex
from contextlib import closing

import pymongo
import pytest
from drafting import prepare

from straybit import Compose, InvalidTrial, Kill
from straybit.backends.clock import LIVE
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.cluster import with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target
from straybit.targets.stores.kafka import GroupMember

from .test_search import CURL, PATIENTLY, put

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

POSTGRES = """
export PGDATA=/var/lib/postgresql/data
initdb -N -U postgres && echo 'host all all all trust' >>$$PGDATA/pg_hba.conf
echo 'CREATE PUBLICATION everything FOR ALL TABLES' | postgres --single postgres
exec postgres -c 'listen_addresses=*' -c wal_level=logical -c log_statement=mod
"""


def start(project, service, **store):
    project.write({"db": service}, **{"x-straybit": {"stores": {"db": store}}})
    project.run("docker compose up --detach")
    return start_target(Compose(project.compose_file))


def remarks_of_trial(cluster, seconds=2):
    with with_workload(cluster), cluster.trial() as trial:
        trial.watch(seconds)
    trial.expect_recovered()
    return str(describe_data(trial.history))


def test_neither_init_nor_a_test_writes_into_a_publication(project):
    """Both name the publication and the setting. The server logs each statement that writes."""
    project.write({"db": {"image": "postgres:16-alpine", "command": ["sh", "-c", POSTGRES]}})
    project.run("docker compose up --detach")
    output = " ".join(project.init().split())
    assert "the publication everything covers every new table" in output

    project.edit("skip: true", "")
    output = " ".join(project.run("pytest chaos-tests -x", exit_codes=[1]).split())
    assert "Set `database` to one other than postgres" in output
    assert "straybit_" not in project.run("docker compose logs db")


def test_a_cache_evicts_no_key_of_the_user(project):
    """A trial without room has no verdict."""
    command = "redis-server --protected-mode no --appendonly yes --maxmemory-policy allkeys-lru"
    service = {"image": "redis:7-alpine", "working_dir": "/data", "command": command}
    with start(project, service, kind="redis") as system:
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
    service = {"image": "redis:7-alpine", "command": "redis-server --protected-mode no"}
    with start(project, service | {"mem_limit": "32m"}, kind="redis") as system:
        remarks = remarks_of_trial(cluster_of(system))
    rate = re.search(r"only (\d+) writes a second, to stay well below mem_limit on db", remarks)
    assert 50 < int(rate[1]) < 114, "114 would mean that Redis itself needs no memory"


def test_a_change_stream_gets_no_document(project):
    """One on another database is no obstacle."""
    command = "mongod --bind_ip_all --dbpath /data --replSet shop"
    project.write({"db": {"image": "straybit-store:mongodb", "command": command}})
    project.run("docker compose up --detach")
    initiate = "until mongo --quiet --eval 'assert(rs.initiate().ok)'; do sleep 1; done"
    project.run(f"docker compose exec -T db sh -c {shlex.quote(initiate)}")
    service = {"image": "straybit-store:mongodb", "command": command}
    with start(project, service, kind="mongodb") as system:
        (store,) = system.data.stores
        address = cluster_of(system).address("db", 27017)
        with pymongo.MongoClient(*address, directConnection=True) as client:
            with client.shop.watch(), client.straybit.orders.watch():
                assert store.room.review() == ""
            with client.straybit.watch():
                assert "Set `database` to another one" in store.room.review()
            with client.watch():
                assert "a change stream on all databases" in store.room.review()


def test_rabbitmq_drops_no_message_into_a_queue_of_the_user(project):
    """A policy for all queues has a dead-letter exchange. Its limits and the alarms count."""
    with start(project, {"image": "straybit-store:rabbitmq"}, kind="rabbitmq") as system:
        cluster = cluster_of(system)
        (store,) = system.data.stores

        def control(*words):
            return cluster.exec("db", shlex.join(["rabbitmqctl", "--silent", *words]), within_s=60)

        with store.connection("db") as driver:
            dead = f"{driver.run.name}_dead"
            driver.create_topic(dead)
            policy = {"dead-letter-exchange": "", "dead-letter-routing-key": dead, "max-length": 5}
            control("set_policy", "all", r"_\d+$", json.dumps(policy))
            topic = store.topics.ensure(driver)
            driver.send(topic, [b"message"] * 50)
            assert driver._status_of(topic).messages == 5
            assert driver._status_of(dead).messages == 0
        assert "a policy's max-length on db" in store.room.review()

        control("clear_policy", "all")
        assert store.room.review() == ""
        control("set_disk_free_limit", "1000000GB")
        assert "disk_free_limit on db" in store.room.review()
        control("set_vm_memory_high_watermark", "absolute", "10MB")
        assert "vm_memory_high_watermark on db" in store.room.review()


def test_straybits_index_is_in_no_search_or_alias_of_the_user(project):
    """It also heeds the watermark that would make all indices read-only."""
    environment = ["discovery.type=single-node", "DISABLE_SECURITY_PLUGIN=true"]
    service = {"image": "straybit-store:opensearch", "environment": environment}
    with start(project, service, kind="opensearch") as system:
        (store,) = system.data.stores
        search = f"{CURL['opensearch']}/_search {PATIENTLY}"
        cluster_of(system).exec("db", f"{CURL['opensearch']}/_refresh?expand_wildcards=all")
        assert "sbdata" not in cluster_of(system).exec("db", search)

        def review_after(path, body):
            put(project, "opensearch", path, body, "db")
            return store.room.review()

        assert review_after("_template/a", {"index_patterns": ["o*"], "aliases": {"a": {}}}) == ""
        disk = "cluster.routing.allocation.disk"
        settings = {f"{disk}.watermark.{name}": "1pb" for name in ("low", "high", "flood_stage")}
        assert (
            review_after("_cluster/settings", {"transient": {f"{disk}.threshold_enabled": True}})
            == ""
        )
        assert "flood_stage on db" in review_after("_cluster/settings", {"transient": settings})

        legacy = {"index_patterns": ["*"], "aliases": {"old": {}}}
        assert "to the alias old" in review_after("_template/b", legacy)
        composable = {"index_patterns": ["s*"], "template": {"aliases": {"new": {}}}}
        assert "to the alias new" in review_after("_index_template/c", composable)


def test_a_kafka_consumer_with_a_pattern_stops_the_writes(project):
    """It shows only once it has found a topic of straybit."""
    stores = {"kafka": {"kind": "kafka", "nodes": ["a", "b", "c"], "port": 19092}}
    project.start(f"{prepare(project, 'kafka')}x-straybit: {json.dumps({'stores': stores})}")
    with start_target(Compose(project.compose_file)) as system:
        (store,) = system.data.stores
        assert store.room.review() == ""
        with store.connection("a") as driver:
            topic = store.topics.ensure(driver)
            with closing(Mirror(driver.node, topic, timeout_ms=10_000)) as mirror:
                mirror._consumer.unsubscribe()
                mirror._consumer.subscribe(pattern=".*")

                def is_noticed():
                    mirror.poll()
                    return "the consumer group mirror subscribes" in store.room.review()

                assert LIVE.wait_until(is_noticed, 60)


class Mirror(GroupMember):
    def _options(self):
        return super()._options() | {"group_id": "mirror"}
