"""`outrun_log` forces a full copy in Redis and Valkey, or says why it cannot."""

import pytest
from drafted_suite import COPIED, Suite, outrun_tests
from drafting import COPY

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

REDIS_TESTS = """
def ask(cluster, node, command):
    return cluster.exec(node, "REDISCLI_AUTH=$REDIS_PASSWORD redis-cli " + command)


def test_limit(cluster):
    ask(cluster, "primary", "config set repl-backlog-size 50mb")
    try:
        outrun(cluster, max_megabytes=3)
    finally:
        ask(cluster, "primary", "config set repl-backlog-size 1mb")


def test_silent(cluster):
    assert "filler" not in ask(cluster, "primary", "keys '*'")
    ask(cluster, "replica-2", "config set loglevel warning")
    with cluster.trial(straybit.Pause("replica-2")) as trial:
        trial.outrun_log()
        cluster.restart("replica-1")
"""


def test_redis_needs_its_own_new_receipt(project):
    """Neither the copy after any restart, nor an earlier one, nor another replica's is enough."""
    suite = Suite(project, "redis")
    assert COPY in project.tests.read_text()
    project.tests.write_text(outrun_tests("Kill", "Pause", "Isolate") + REDIS_TESTS)

    suite.expect(
        {
            "test_Kill": COPIED,
            "test_Pause": COPIED,
            "test_Isolate": COPIED,
            "test_limit": "(?s)error INVALID .*lower `repl-backlog-size`",
            "test_silent": "error INVALID .*replica-2 reported no full copy",
        }
    )


def test_the_drafted_test_outruns_the_log_of_one_shard(project):
    """The log has its default size."""
    Suite(project, "valkey-cluster").expect({COPY: COPIED})
