"""Each remedy that a failure of Redis names turns its drafted test green."""

import pytest
from drafted_suite import Suite, remedies_in
from drafting import FAILOVER, KILL, POWER, WRITE

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


TLS = (
    "--tls-port 6380 --tls-replication yes --tls-ca-cert-file /tls/ca.pem "
    "--tls-cert-file /tls/server.pem --tls-key-file /tls/server.pem"
)
LOST = "failed SILENT .* acknowledged writes are missing on"


def test_redis_needs_its_file_a_sync_and_tls(project):
    """They are for a kill, a power failure and a flipped bit."""
    suite = Suite(project, "redis", ("--appendonly yes", "--appendonly no"))
    output = suite.expect({KILL: "failed .* acknowledged writes are missing on"})
    assert "`--appendonly yes" in remedies_in(output)

    suite.change(("--appendonly no", "--appendonly yes"))
    output = suite.expect({KILL: "passed MASKED", POWER: LOST, WRITE: "failed SILENT .*changed on"})
    assert "--appendfsync always" in remedies_in(output)
    assert "tls-replication yes" in remedies_in(output)

    suite.change(
        (':/data"', ':/data", "./tls:/tls:ro"'),
        ("--masterauth", f"--appendfsync always {TLS} --masterauth"),
        ("6379", "6380"),
    )
    suite.expect({POWER: "passed", WRITE: "passed"})


def test_sentinel_needs_a_quorum_and_clients_that_wait(project):
    """Three Sentinels never reach a quorum of four. test_live.py has clients that do not wait."""
    suite = Suite(project, "sentinel", ("6379 2", "6379 4"))
    assert "a quorum of 2" in remedies_in(suite.expect({FAILOVER: "failed"}))

    suite.change(("6379 4", "6379 2"))
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")
    suite.expect({FAILOVER: "passed MASKED"})


def test_the_writes_of_other_shards_are_no_failover(project):
    """They go on all the time. `make findings` confirms the remedy, which takes nine nodes."""
    partial_coverage = ("--port", "--cluster-require-full-coverage no --port")
    Suite(project, "valkey-cluster", partial_coverage)
    output = expect_failures(project, "redis/partial-coverage", {FAILOVER: LOST})
    assert "two replicas" in remedies_in(output)


def test_a_kill_during_a_slow_sync_loses_writes(project):
    """This Redis has its append-only file, so the advice must not end there."""
    source = "#include <unistd.h>\nint fdatasync(int fd) { usleep(1900000); return fsync(fd); }"
    (project.folder / "slow.c").write_text(source)
    project.run("cc -shared -fPIC -o slow.so slow.c")
    service = {
        "image": "straybit-store:redis",
        "command": "--appendonly yes",
        "environment": {"LD_PRELOAD": "/slow.so"},
        "volumes": ["./slow.so:/slow.so:ro"],
    }
    project.write({"cache": service})
    project.init()

    output = expect_failures(
        project, "redis/slow-sync", {KILL: LOST}, "--straybit-budgets=recovered=10s"
    )

    assert "during a slow sync" in output
    assert "--appendfsync always" in remedies_in(output)
