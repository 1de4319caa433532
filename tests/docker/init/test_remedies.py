"""Each remedy that a failure names turns its drafted test green.

test_durability.py and ../power/test_settings.py have the settings whose defaults are safe.
"""

import re
import shutil

import pytest
from drafting import (
    COORDINATOR,
    FAILOVER,
    KILL,
    POWER,
    ROT,
    WRITE,
    prepare,
    run_suite,
    write_certificates,
)

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

MOUNT_CERTIFICATES = ("  dns: 127.0.0.1\n", '  dns: 127.0.0.1\n  volumes: ["./tls:/tls:ro"]\n')


class Suite:
    """The drafted suite of a store, whose compose file a test changes."""

    def __init__(self, project, store, *changes):
        self.project = project
        project.compose_file.write_text(prepare(project, store))
        write_certificates(project.folder / "tls")
        self.change(*changes)
        project.init()

    def change(self, *changes):
        for old, new in changes:
            text = self.project.compose_file.read_text()
            assert old in text
            self.project.compose_file.write_text(text.replace(old, new))

    def run(self, tests, status):
        report = self.project.folder / "report"
        output, verdicts = run_suite(self.project, report, "-k", " or ".join(tests))
        print(output)
        assert [verdict.split()[0] for verdict in verdicts.values()] == [status] * len(tests)
        return output

    def fails(self, test, remedy):
        assert re.search(f"To prevent it: .*{re.escape(remedy)}", self.run([test], "failed"))

    def passes(self, *tests):
        self.run(tests, "passed")


def test_redis(project):
    """It needs its file for a kill, a sync for a power failure, and TLS for a flipped bit."""
    suite = Suite(project, "redis", ("--appendonly yes", "--appendonly no"))
    suite.fails(KILL, "`--appendonly yes`")
    suite.change(("--appendonly no", "--appendonly yes"))
    suite.passes(KILL)

    suite.fails(POWER, "--appendfsync always")
    suite.change(("--appendonly yes", "--appendonly yes --appendfsync always"))
    suite.passes(POWER)

    suite.fails(WRITE, "tls-replication yes")
    tls = "--tls-port 6380 --tls-replication yes --tls-ca-cert-file /tls/ca.pem"
    tls += " --tls-cert-file /tls/server.pem --tls-key-file /tls/server.pem"
    suite.change(MOUNT_CERTIFICATES, ("--masterauth", f"{tls} --masterauth"), ("6379", "6380"))
    suite.passes(WRITE)


def test_failover_of_sentinel(project):
    """Three Sentinels never reach a quorum of four. Once they can, their failover loses writes."""
    suite = Suite(project, "sentinel", ("6379 2", "6379 4"))
    suite.fails(FAILOVER, "a quorum of 2")
    suite.change(("6379 4", "6379 2"))
    suite.fails(FAILOVER, "wait_for_replicas: 1")
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")
    suite.passes(FAILOVER)


def test_failover_of_a_shard(project):
    """The other shards take writes all the time, which is no failover.

    The new primary needs a replica of its own, or no write could wait for one.
    """
    suite = Suite(
        project, "valkey-cluster", ("--port", "--cluster-require-full-coverage no --port")
    )
    suite.fails(FAILOVER, "two replicas")
    shutil.rmtree(project.tests.parent)
    suite.change(
        ("  create:", "  node-7: *node\n  node-8: *node\n  node-9: *node\n  create:"),
        ("--cluster-replicas 1", "node-7:7000 node-8:7000 node-9:7000 --cluster-replicas 2"),
        ("node-6]", "node-6, node-7, node-8, node-9]"),
    )
    project.init()
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")
    suite.passes(FAILOVER)


def test_failover_of_patroni(project):
    """Its etcd gets one test, after those of the data."""
    suite = Suite(project, "patroni")
    assert project.tests.read_text().count('"etcd"') == 1
    suite.fails(FAILOVER, "synchronous_mode: true")
    suite.change(("synchronous_mode: false", "synchronous_mode: true"))
    # After the kill, Patroni takes some seconds to choose a synchronous standby again.
    suite.passes(KILL, FAILOVER, COORDINATOR)


def test_postgres(project):
    """The server wants a key that only it can read."""
    suite = Suite(project, "postgres", (" --data-checksums", ""))
    suite.fails(ROT, "--data-checksums")
    suite.change(("initdb", "initdb --data-checksums"))
    suite.passes(ROT)

    suite.fails(WRITE, "ssl = on")
    start = "install -m 600 /tls/server.pem /tmp && exec postgres -c ssl=on"
    start += " -c ssl_cert_file=/tmp/server.pem -c ssl_key_file=/tmp/server.pem"
    suite.change(MOUNT_CERTIFICATES, ("exec postgres", start))
    suite.passes(WRITE)


def test_a_single_mongodb(project):
    """Even alone, a majority waits for the journal."""
    suite = Suite(project, "mongodb-alone")
    suite.fails(POWER, "w: majority")
    project.edit("w: default", "w: majority")
    suite.passes(POWER)


CONSUL_TLS = """-hcl 'verify_outgoing=true ca_file="/tls/ca.pem"' """
CONSUL_TLS += """-hcl 'cert_file="/tls/server.pem" key_file="/tls/server.pem"'"""
WITH_TLS = {
    "etcd": [
        ("--data-dir", "--peer-auto-tls --data-dir"),
        *((f"http://{host}:2380", f"https://{host}:2380") for host in ("0.0.0.0", *"abc")),
    ],
    "consul": [MOUNT_CERTIFICATES, ("-data-dir", f"{CONSUL_TLS} -data-dir")],
    "mariadb": [
        MOUNT_CERTIFICATES,
        ("exec mariadbd", "exec mariadbd --ssl-cert=/tls/server.pem --ssl-key=/tls/server.pem"),
        ("master_user", "master_ssl = 1, master_user"),
    ],
}


@pytest.mark.parametrize("store", WITH_TLS)
def test_tls_rejects_a_changed_write(project, store):
    """The description stays the same, since clients still need no TLS."""
    suite = Suite(project, store)
    suite.fails(WRITE, "use TLS between")
    suite.change(*WITH_TLS[store])
    suite.passes(WRITE)
