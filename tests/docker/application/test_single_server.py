"""A store with one node: what its restart shows, and when a wait for it is in vain."""

import pytest
from small_applications import POLICY, REDIS, STORE, failure_of, passes

from straybit import Kill, OrderlyReboot, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

BUDGET_S = 60
CHECKS = {"checks": {"aof-format": "Bad file format reading the append only file"}}


def redis_after(script):
    """Return a server that runs a script in its data folder before each start."""
    command = ["sh", "-c", f"cd /data; {script}; exec {REDIS['command']}"]
    return {**REDIS, **POLICY, "command": command}


def test_the_orderly_reboot_finds_what_a_restart_changes(start):
    """So the draft needs no rolling restart. That harm is final, so no second wait follows."""
    db = redis_after("sed -i s/amount-100/amount-900/ appendonlydir/*.aof")
    description = {"stores": {"db": {"kind": "redis", "check_own_data": True}}}
    cluster = start({"db": db}, description, volumes=["data"])
    cluster.exec("db", "redis-cli -n 2 set account amount-100")
    with cluster.trial(OrderlyReboot()) as trial:
        trial.expect_outcome("SILENT")
    ended = trial.history.ended

    with pytest.raises(TrialFailed, match="your database db2 has other values in 1 key"):
        trial.expect_recovered()
    assert trial.history.ended == ended


def test_a_server_that_rejects_its_files_ends_the_wait(start):
    """Its restart policy would try for ever."""
    db = redis_after("sed -i '1s/^[*]2/*x/' appendonlydir/*.aof")
    cluster = start({"db": db}, STORE | CHECKS, volumes=["data"], budget_s=BUDGET_S)

    failure = failure_of(cluster, Kill("db"))

    history = cluster._trials.made[-1].history
    assert "db finds damage in its files at each start" in failure
    assert history.ended - history.reverted < BUDGET_S


def test_a_server_that_only_exits_for_a_while_keeps_its_time(start):
    """Each start after the first one takes five attempts."""
    db = redis_after("echo >>attempts; [ $$(($$(wc -l <attempts) % 5)) = 1 ] || exit 1")
    cluster = start({"db": db}, STORE | CHECKS, volumes=["data"], budget_s=BUDGET_S)
    assert len(passes(cluster, OrderlyReboot()).history.exits) == 4
