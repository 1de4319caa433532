"""A `healthcheck` that deletes the file which its service touches, as those of Sentry do."""

import pytest
from small_applications import REDIS, STORE, passes, python

from straybit import Kill, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

WORKER = """
import pathlib, redis, time
while True:
    try:
        redis.Redis("db", retry=None).ping()
        pathlib.Path("/tmp/heartbeat").touch()
    except redis.RedisError:
        while pathlib.Path("/tmp/fragile").exists():
            time.sleep(1)
    time.sleep(1.5)
"""


def test_only_a_worker_without_heartbeats_fails(start):
    """straybit repeats the check much more often than the worker touches the file."""
    healthcheck = {"test": "rm /tmp/heartbeat", "interval": "5s", "retries": 10}
    services = {"db": REDIS, "worker": python(WORKER, healthcheck=healthcheck)}
    cluster = start(services, {**STORE, "callers": {"worker": {}}}, volumes=["data"], budget_s=15)
    passes(cluster, Kill("db"))

    cluster.exec("worker", "touch /tmp/fragile")
    with pytest.raises(TrialFailed, match=r"worker is unhealthy: .*cannot remove"):
        cluster.trial(Kill("db")).play(watch_s=4)
