"""The two commands on Redis and Valkey."""

from drafting import DOWN, FAILOVER, KILL, PASSWORD, WRITE, draft_suite

from .._live.run import (
    AS_WITNESSED,
    LIVE,
    LOSES_WRITES,
    PASSES,
    STORES_WRONG_DATA,
    run_live,
    slow_down,
)
from .._live.witness import Witness
from .witness import reader

pytestmark = LIVE


def test_replicas(project):
    """The draft needs no edit. A replica stores a changed write."""
    read = reader("redis-cli", "--no-auth-warning", "-a", PASSWORD)
    witness = Witness(read, ["primary", "replica-1", "replica-2"])
    draft_suite(project, "redis", is_running=True)

    output = run_live(project, "redis/replicas", witness, {KILL: PASSES, WRITE: STORES_WRONG_DATA})

    assert "tls-replication yes" in output


def test_sentinel(project):
    """A failover loses writes. So does a kill, if the primary returns in the middle of one.

    The kill comes last, since Sentinel waits two minutes after a failover that it has given up.
    """
    witness = Witness(reader("redis-cli"), ["redis-1", "redis-2", "redis-3"])
    draft_suite(project, "sentinel", is_running=False)
    slow_down(project)

    run_live(
        project,
        "redis/sentinel",
        witness,
        {DOWN: PASSES, FAILOVER: LOSES_WRITES, KILL: AS_WITNESSED},
    )


def test_valkey_cluster(project):
    """Each shard is on two nodes, and loses writes in the same ways."""
    nodes = [f"node-{number}" for number in range(1, 7)]
    witness = Witness(reader("valkey-cli", "-p", "7000"), nodes, copies=2)
    draft_suite(project, "valkey-cluster", is_running=False)
    slow_down(project)

    run_live(project, "redis/valkey-cluster", witness, {KILL: AS_WITNESSED, FAILOVER: LOSES_WRITES})
