"""Real stores, whose unsafe and safe settings must be told apart."""

import os
import subprocess
from pathlib import Path

import pytest

from straybit import EmptyDisk, FullDisk, Kill, PowerLoss, TrialFailed
from straybit.chaos.cluster import restore_volumes

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

ROOT = Path(__file__).parents[3]


def cut_three_times(cluster, fault):
    """One cut may come right after a sync."""
    for watch_s in (1, 1.3, 1.6):
        cluster.trial(fault).play(watch_s=watch_s)


def commands(**by_key):
    return {key: {"nodes": command} for key, command in by_key.items()}


@pytest.fixture
def redis(compose_file):
    def write(is_safe):
        command = (
            f"redis-server --appendonly yes --appendfsync {'always' if is_safe else 'everysec'}"
        )
        return compose_file(
            {"redis": {"image": "redis:7-alpine", "working_dir": "/data", "command": command}},
            **commands(write="redis-cli -e sadd ids $$ID", read="redis-cli -e smembers ids"),
        )

    return write


@pytest.fixture
def postgres(compose_file):
    def write(is_safe):
        base = {"file": str(ROOT / "tests/docker/rot/servers/postgres.yaml"), "service": "db"}
        options = {"PGOPTIONS": f"-c synchronous_commit={'on' if is_safe else 'off'}"}
        insert = "psql -c \"insert into ids values ('$$ID')\""
        return compose_file(
            {"db": {"extends": base, "environment": options}},
            **commands(healthy="pg_isready", write=insert, read="psql -c 'table ids'"),
        )

    return write


@pytest.fixture
def etcd(compose_file):
    def write(is_safe):
        subprocess.run([ROOT / ".ci/store-image", "etcd"], check=True)
        file = str(ROOT / "tests/stores/etcd/etcd.yaml")
        setting = {"environment": {"ETCD_UNSAFE_NO_FSYNC": str(not is_safe)}}
        return compose_file(
            {name: {"extends": {"file": file, "service": name}, **setting} for name in "abc"},
            healthy={"nodes": "etcdctl endpoint health --command-timeout=2s"},
            write={"a": "etcdctl put $$ID 1"},
            read={"nodes": "etcdctl get --prefix sb --consistency=s"},
        )

    return write


@pytest.fixture
def garage(monkeypatch):
    def choose(is_safe):
        monkeypatch.setenv("FSYNC", str(is_safe).lower())
        return ROOT / "examples/garage/compose.yaml"

    return choose


def test_redis_survives_a_kill_but_no_power_failure(start, redis):
    """It syncs once a second. The failure names the writes and the file."""
    cluster = start(redis(is_safe=False))
    for harmless in (Kill("redis"), PowerLoss("redis", control=True)):
        cluster.trial(harmless).play()

    with pytest.raises(TrialFailed, match=r"missing on redis.*\.aof lost .* never synced"):
        cut_three_times(cluster, PowerLoss("redis"))
    if os.environ.get("STRAYBIT_NO_PROPAGATION"):
        assert cluster._site.disks.system.disks.private.covers.by_links


def test_redis_that_always_syncs_loses_nothing(start, redis):
    """On a full disk, it exits, and is started again."""
    cluster = start(redis(is_safe=True))
    with cluster.trial(PowerLoss("redis", torn=True)) as trial:
        trial.watch(1)
    trial.expect_recovered(within_s=30)
    with cluster.trial(FullDisk("redis")) as trial:
        trial.expect_outcome("CRASH")
    trial.expect_recovered(within_s=30)


@pytest.mark.parametrize("is_safe", [False, True], ids=["unsafe", "safe"])
@pytest.mark.parametrize("store", ["redis", "postgres", "etcd", "garage"])
def test_a_setting_shows_three_times_in_a_row(request, start, store, is_safe):
    """All nodes lose power. A safe store must survive three cuts, as in a drafted test."""
    cluster = start(request.getfixturevalue(store)(is_safe), budget_s=30 if is_safe else 5)
    fault = PowerLoss("storage" if store == "garage" else "nodes")
    for _ in range(3):
        if is_safe:
            with cluster.trial(fault) as trial:
                trial.watch(2)
            trial.expect_recovered()
            continue
        with pytest.raises(TrialFailed, match=r"SILENT|NOTICED|CRASH") as failure:
            cut_three_times(cluster, fault)
        print(failure.value)
        if store in ("etcd", "garage"):  # their files may be broken now
            restore_volumes(cluster)


def test_minio_fills_an_emptied_disk_again(start, tmp_path):
    """Reads succeed all the time, so only the files show that."""
    subprocess.run([ROOT / ".ci/store-image", "minio"], check=True)
    services = (ROOT / "tests/stores/minio/minio.yaml").read_text()
    file = tmp_path / "compose.yaml"
    file.write_text(
        services + "x-straybit: {s3: {nginx: {access_key: shop, secret_key: tulip-7Hq2}}}"
    )
    with start(file, budget_s=90).trial(EmptyDisk("minio2")) as trial:
        pass
    trial.expect_recovered()
    print(trial.record.why)
    assert any("minio2 lacks" in line for one in trial.history.probes for line in one.problems)


@pytest.mark.parametrize("store", ["seaweedfs", "minio"])
def test_an_object_store_loses_acknowledged_objects(start, store):
    """It loses none if its disk is synced first. docs/results/clusters.md describes both."""
    subprocess.run([ROOT / ".ci/store-image", "minio"], check=True)
    cluster = start(Path(__file__).with_name("servers") / f"{store}.yaml", budget_s=20)
    cluster.trial(PowerLoss("store", control=True)).play(watch_s=2)
    with pytest.raises(TrialFailed, match="missing on store"):
        cut_three_times(cluster, PowerLoss("store"))
