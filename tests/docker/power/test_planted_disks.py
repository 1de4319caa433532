"""Each way in which a fault of a whole disk could pass falsely."""

import pytest

from straybit import BitRot, EmptyDisk, FullDisk, InvalidTrial, PowerLoss, TrialFailed
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.trial.acceptance import risks_behind

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {
    "image": "python:3.12-slim",
    "command": "sleep infinity",
    "init": True,
    "volumes": ["/data"],
}
REDIS = {"image": "redis:7-alpine", "working_dir": "/data", "dns": "127.0.0.1"}
SERVER = "redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0"


def test_a_store_that_keeps_its_data_elsewhere_has_no_verdict(start, compose_file):
    """It does not help if it writes a log to its volume."""
    file = compose_file(
        {"a": NODE}, write={"a": "echo $$ID >>/tmp/ids"}, read={"a": "cat /tmp/ids"}
    )
    cluster = start(file)
    with pytest.raises(InvalidTrial, match="the volumes of a held no data"):
        cluster.trial(EmptyDisk("a")).play()
    with pytest.raises(InvalidTrial, match="nothing shows that a met its full disk"):
        cluster.trial(FullDisk("a")).play()
    with pytest.raises(InvalidTrial, match="data in /tmp/ids"), cluster.trial(PowerLoss("a")):
        cluster.exec("a", "date >/data/log")
    with pytest.raises(UnsupportedError, match="cannot have both"):
        cluster.trial(BitRot("a")).play()


def test_an_idle_disk_has_no_verdict_and_older_data_counts_as_synced(start, compose_file):
    """That also holds between two trials."""
    cluster = start(compose_file({"a": NODE}, healthy={"a": "true"}))
    for price in ("19.99", "29.99"):
        cluster.exec("a", f"echo {price} >/data/price")
        with pytest.raises(InvalidTrial, match="a wrote nothing to its volumes"):
            cluster.trial(PowerLoss("a")).play()
        assert cluster.exec("a", "cat /data/price").strip() == price


def test_a_store_that_ignores_a_full_disk_fails(start, compose_file):
    """Its twin reports the error."""
    write = "echo $$ID >/data/$$ID || test -e /tmp/careless"
    cluster = start(compose_file({"a": NODE}, write={"a": write}, read={"a": "cat /data/*"}))
    with cluster.trial(FullDisk("a")) as trial:
        pass
    trial.expect_recovered(within_s=30)
    cluster.exec("a", "touch /tmp/careless")
    with pytest.raises(TrialFailed, match=r"missing on a.*a had 0 bytes free"):
        cluster.trial(FullDisk("a")).play()


def test_a_node_that_exits_late_on_a_full_disk_is_started_again(start, compose_file):
    """It is unhealthy for some seconds first."""
    script = (
        "rm -f /tmp/sick; "
        "while date >/data/$$(date +%N); do sleep 0.2; done; touch /tmp/sick; sleep 3; exit 1"
    )
    node = NODE | {"command": ["sh", "-c", script]}
    cluster = start(compose_file({"a": node}, healthy={"a": "test ! -e /tmp/sick"}), budget_s=20)
    with cluster.trial(FullDisk("a")) as trial:
        trial.expect_outcome("CRASH")
    trial.expect_recovered()


def test_an_emptied_replica_must_get_its_data_again(start, compose_file):
    """This one forgets its primary with its disk, unless the test lets it rejoin."""
    first_start = (
        "mkdir /tmp/once && touch joined; [ -e joined ] && set -- --replicaof primary 6379"
    )
    file = compose_file(
        {
            "primary": REDIS | {"command": SERVER},
            "replica": REDIS | {"command": ["sh", "-c", f"{first_start}; exec {SERVER} $$@"]},
        },
        write={"primary": "redis-cli -e sadd ids $$ID"},
        read={"nodes": "redis-cli -e $$(cat /tmp/options) smembers ids"},
    )
    cluster = start(file)
    rejoin = "until redis-cli -e replicaof primary 6379; do :; done"
    with cluster.trial(EmptyDisk("replica")) as trial:
        trial.watch(2)
        cluster.exec("replica", rejoin)
    trial.expect_recovered(within_s=30)
    assert trial.record.phases.recovered_s > 2

    with pytest.raises(TrialFailed, match=r"missing on replica.*replica lost"):
        cluster.trial(EmptyDisk("replica")).play()

    cluster.exec("replica", rejoin)
    with (
        pytest.raises(InvalidTrial, match="prints its own replica"),
        cluster.trial(EmptyDisk("replica")),
    ):
        cluster.exec("replica", "echo -h primary >/tmp/options")


def test_a_server_that_loads_its_own_backup_has_recovered(start, compose_file):
    """The writes since that backup are lost, and that is the only harm."""
    server = f"cp -n /tmp/dump.rdb .; exec {SERVER} --appendonly no"
    file = compose_file(
        {"db": REDIS | {"command": ["sh", "-c", server], "volumes": ["/data"]}},
        stores={"db": {"kind": "redis"}},
    )
    cluster = start(file, budget_s=4)
    cluster.exec("db", "redis-cli --rdb /tmp/dump.rdb")
    with pytest.raises(TrialFailed, match="missing on db") as failure:
        cluster.trial(EmptyDisk("db")).play()
    assert risks_behind(failure.value) == ["lost writes"]


def test_a_shared_volume_needs_all_its_users(start, compose_file):
    """Even one that only reads would keep the old file system."""
    reader = NODE | {"volumes": [], "volumes_from": ["a:ro"]}
    with pytest.raises(UnsupportedError, match="b mounts one of the same volumes"):
        start(compose_file({"a": NODE, "b": reader})).trial(PowerLoss("a"))
