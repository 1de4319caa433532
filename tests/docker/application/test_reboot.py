"""What comes back after a reboot, and why something does not."""

import pytest
from small_applications import (
    HELLO,
    POLICY,
    READER,
    REDIS,
    STORE,
    WEB,
    failure_of,
    gaps_of,
    passes,
    python,
)

from straybit import OrderlyReboot, Reboot, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

DESCRIPTION = {**STORE, "callers": {"web": {**WEB, "requests": {"db": ["read"]}}}}
HEALTHY_REDIS = {**REDIS, "healthcheck": {"test": "redis-cli ping", "interval": "0.5s"}}
AFTER_DB = {"depends_on": {"db": {"condition": "service_healthy"}}}
IDLE = "import signal; signal.pause()"
NEEDS_DB = f"import redis; redis.Redis('db', retry=None).ping()\n{READER}"


def test_a_good_application_comes_back(start, project):
    """It may exit until its store is there. A job stays finished, and a console gets a warning."""
    services = {
        "db": HEALTHY_REDIS | POLICY,
        "web": python(NEEDS_DB, **AFTER_DB, **POLICY),
        "job": python(
            "import redis; redis.Redis('db').incr('jobs')", restart="on-failure", **AFTER_DB
        ),
        "console": python(HELLO),
    }
    callers = {**DESCRIPTION["callers"], "console": {"optional": True}}
    cluster = start(services, {**DESCRIPTION, "callers": callers}, volumes=["data"], budget_s=20)

    trial = passes(cluster, Reboot(stores_late_s=4))

    assert "web" in {exit.service for exit in trial.history.exits}
    assert trial.record.longest_outage_s < 4
    assert cluster.exec("db", "redis-cli get jobs").strip() == "1"
    assert "console did not come back" in gaps_of(cluster)
    passes(cluster, OrderlyReboot())
    passes(cluster, Reboot(stores_late_s=0))


def test_a_store_loses_what_it_has_not_synced(start):
    """The cause is that of a power failure."""
    db = {**REDIS, **POLICY, "command": REDIS["command"].replace("always", "no")}
    cluster = start({"db": db}, STORE, volumes=["data"], budget_s=3)
    assert "`appendfsync` is no on db" in failure_of(cluster, Reboot())


def test_a_service_without_a_policy_stays_down(start):
    """Its `depends_on` does not help."""
    services = {"db": HEALTHY_REDIS, "web": python(READER, **AFTER_DB, **POLICY)}
    message = failure_of(start(services, DESCRIPTION, volumes=["data"]), Reboot())
    assert "Likely cause: db has no `restart` policy" in message
    assert "give db `restart: unless-stopped`" in message


def test_without_any_policy_compose_starts_them(start):
    """The order is then that of `depends_on`. The trial judges the data, and its test fails."""
    services = {"db": HEALTHY_REDIS, "web": python(NEEDS_DB, **AFTER_DB)}
    cluster = start(services, DESCRIPTION, volumes=["data"])
    history = passes(cluster, Reboot()).history
    assert not history.exits
    assert [period.description for period in history.periods] == ["a power failure and `up`"]
    with pytest.raises(TrialFailed, match="nothing came back by itself"):
        cluster._trials.require_evidence()


def test_on_failure_leaves_a_store_down_after_an_orderly_reboot(start):
    """Redis exits with 0. The web server dies of the signal, so the same policy starts it."""
    policy = {"restart": "on-failure"}
    services = {"db": HEALTHY_REDIS | policy, "web": python(READER, **AFTER_DB, **policy)}
    cluster = start(services, DESCRIPTION, volumes=["data"], budget_s=4)
    assert "db has `restart: on-failure`, and exited with 0" in failure_of(cluster, OrderlyReboot())
    assert cluster.exec("web", "echo running") == "running\n"


WITH_GUEST = {"web": python(HELLO, **POLICY), "guest": python(IDLE, pid="service:web", **POLICY)}


def test_a_guest_may_start_before_the_owner_of_its_namespace(start):
    """No version of the engine waits for the owner of `pid`."""
    message = failure_of(start(WITH_GUEST, {"callers": {"web": WEB}}, budget_s=3), Reboot())
    assert "guest has `pid: service:web`, and after a reboot this engine may start it" in message


def test_up_at_boot_starts_a_guest(start):
    """That is the remedy."""
    cluster = start(WITH_GUEST, {"callers": {"web": WEB}, "up_at_boot": True})
    passes(cluster, Reboot())
    assert cluster.exec("guest", "echo running") == "running\n"


STAYS_BROKEN = f"""
import redis
try:
    redis.Redis("db", retry=None).ping()
except redis.RedisError:
    print("going on without a store")
    redis.Redis = None
{READER}"""


@pytest.mark.parametrize(
    ("source", "policy", "how"),
    [
        (STAYS_BROKEN, "always", "kept running without ever trying again"),
        (NEEDS_DB, "on-failure:2", "exited until its `restart` policy had no attempts left"),
    ],
    ids=["runs", "exits"],
)
def test_a_start_in_the_wrong_order_is_named(start, source, policy, how):
    """One more start cures it."""
    services = {"db": HEALTHY_REDIS | POLICY, "web": python(source, restart=policy, **AFTER_DB)}
    message = failure_of(start(services, DESCRIPTION, volumes=["data"], budget_s=6), Reboot())
    assert f"web started in the wrong order, before db worked, and {how}" in message
    assert "leftover" not in message


@pytest.mark.parametrize("volumes", [[], ["run:/srv"]], ids=["layer", "volume"])
def test_a_leftover_file_is_named(start, volumes):
    """No further start cures it. This application has no store at all."""
    source = f"open('/srv/server.pid', 'x').write('1')\n{HELLO}"
    services = {"web": python(source, volumes=volumes, **POLICY)}
    cluster = start(services, {"callers": {"web": WEB}}, volumes=["run"], budget_s=6)
    message = failure_of(cluster, Reboot())
    assert "web does not start with the leftover file /srv/server.pid" in message
    assert "wrong order" not in message
