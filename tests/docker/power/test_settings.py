"""A real store, whose unsafe and safe settings must be told apart."""

import os

import pytest
from store_clusters import cut_three_times

from straybit import FullDisk, Kill, PowerLoss, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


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
