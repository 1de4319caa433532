"""Two commands give true verdicts on each store that `init` knows.

`make compare-stores` runs these tests, and writes a table from the reports that they keep.
"""

import re
import tomllib
from pathlib import Path

import pytest
from drafting import (
    COORDINATOR,
    COPY,
    CUT,
    FAILOVER,
    KILL,
    MD5,
    MIXED,
    POWER,
    ROLL,
    ROOT,
    ROT,
    STORM,
    WRITE,
    assert_verdicts,
    draft_suite,
    run_suite,
)
from known_harm import find_unknown_harm

from straybit.report.write import load_result

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

REPORTS = ROOT / "straybit-out" / "stores"
STORES = tomllib.loads(Path(__file__).with_name("stores.toml").read_text())

FLIP = "test_a_flipped_bit_does_no_harm"
FULL_DISK = "test_a_full_disk"

# Each pattern is for the status of a test, the outcome of its trial, and the reason for that.
INTACT = "passed (MASKED|DETECTED)"
DETECTED = "passed DETECTED"
WRONG = "failed (SILENT|SPREAD) .*(wrong data|damaged bytes|changed on)"
LOST = "failed (SILENT|NOTICED) .*(missing on|lost an acknowledged write|came back after a delete)"
UNREADABLE = "failed DEGRADED .*SlowDownRead"
MAY_HANG = f"{DETECTED}|failed DEGRADED .*is unhealthy"
"""MariaDB may hang on a write to a damaged page, and a node of Galera leaves the cluster."""
NOT_FOUND = "failed NOTICED .*as if it were not there"
MESSAGES_LOST = "failed (SILENT|NOTICED) .*(missing in the cop|lacked acknowledged)"
MESSAGE_WRONG = "failed (SILENT|SPREAD) .*nobody sent"

VERDICTS = {
    "redis": {KILL: INTACT, CUT: INTACT, MIXED: INTACT, ROT: WRONG, WRITE: WRONG},
    "etcd": {KILL: INTACT, FAILOVER: INTACT, MIXED: INTACT, ROT: WRONG, WRITE: WRONG},
    # Whether a read fails depends on the shard or link that is hit, and on the server that is asked.
    "minio": {
        MD5: DETECTED,
        KILL: INTACT,
        CUT: INTACT,
        MIXED: f"{INTACT}|{LOST}",  # see docs/results/storms.md
        ROT: f"{INTACT}|{UNREADABLE}",
        WRITE: f"{INTACT}|{NOT_FOUND}",
    },
    # A primary that returns in the middle of a failover loses writes, too.
    "sentinel": {KILL: f"{INTACT}|{LOST}", FAILOVER: LOST, MIXED: LOST, ROT: WRONG, WRITE: WRONG},
    "valkey-cluster": {
        KILL: f"{INTACT}|{LOST}",
        FAILOVER: LOST,
        MIXED: LOST,
        ROT: WRONG,
        WRITE: WRONG,
    },
    "postgres": {KILL: INTACT, CUT: INTACT, MIXED: INTACT, ROT: DETECTED, WRITE: LOST},
    "patroni": {
        KILL: f"{INTACT}|{LOST}",
        FAILOVER: LOST,
        COORDINATOR: INTACT,
        MIXED: LOST,
        # The leader returns as a standby, which may serve the row without reading its page.
        ROT: f"{DETECTED}|error INVALID nothing shows that the damage .* was read",
        WRITE: LOST,
    },
    "mariadb": {KILL: INTACT, CUT: INTACT, MIXED: INTACT, ROT: MAY_HANG, WRITE: LOST},
    "galera": {KILL: INTACT, FAILOVER: INTACT, MIXED: INTACT, ROT: MAY_HANG, WRITE: INTACT},
    "mongodb": {KILL: INTACT, FAILOVER: INTACT, MIXED: INTACT, ROT: DETECTED, WRITE: INTACT},
    "consul": {KILL: INTACT, FAILOVER: INTACT, MIXED: INTACT, ROT: WRONG, WRITE: WRONG},
    "opensearch": {
        KILL: INTACT,
        FAILOVER: INTACT,
        MIXED: f"{INTACT}|{LOST}",  # see docs/reference/drivers.md
        ROT: f"{WRONG}|failed NOTICED .*returned wrong data",
        WRITE: WRONG,
    },
    "seaweedfs": {
        MD5: DETECTED,
        KILL: INTACT,
        CUT: INTACT,
        MIXED: INTACT,
        ROT: INTACT,
        WRITE: INTACT,
    },
    "garage": {
        MD5: DETECTED,
        KILL: INTACT,
        CUT: INTACT,
        MIXED: f"{INTACT}|{LOST}",  # see examples/garage/interrupted_overwrite.py
        f"{ROT}_in_garage_blocks": DETECTED,
        f"{ROT}_in_garage_metadata": WRONG,
        WRITE: INTACT,
    },
    # Followers check the CRC of new messages. Clients check old ones, as does an unclean start.
    "kafka": {
        KILL: INTACT,
        FAILOVER: INTACT,
        ROT: f"{DETECTED} .*(client:checksum|record-crc)",
        FLIP: f"{DETECTED} .*record-crc",
        WRITE: f"{DETECTED} .*record-crc",
    },
    # These two have no checksum between nodes, and NATS does not repair a copy.
    "rabbitmq": {
        KILL: INTACT,
        FAILOVER: INTACT,
        ROT: f"{DETECTED} .*wal-checksum",
        WRITE: MESSAGE_WRONG,
    },
    "nats": {KILL: INTACT, FAILOVER: INTACT, ROT: MESSAGES_LOST, WRITE: MESSAGE_WRONG},
}
# Stores that sync on a timer may just have done so. Without any sync, files may also be broken.
AFTER_POWER_LOSS = {
    **dict.fromkeys(["etcd", "postgres", "mariadb", "galera", "mongodb", "consul"], INTACT),
    **dict.fromkeys(["redis", "sentinel", "valkey-cluster", "minio"], f"{INTACT}|{LOST}"),
    **dict.fromkeys(["garage", "seaweedfs"], "failed [A-Z]+"),
    **dict.fromkeys(["patroni", "opensearch", "rabbitmq"], INTACT),
    **dict.fromkeys(["kafka", "nats"], MESSAGES_LOST),
}
AFTER_A_FULL_DISK = {
    **dict.fromkeys(["etcd", "mongodb", "kafka"], "failed CRASH"),
    # A replica exits if it cannot store what its primary has sent.
    **dict.fromkeys(["redis", "sentinel", "valkey-cluster", "postgres"], f"{INTACT}|failed CRASH"),
    # A node that cannot apply a write leaves the cluster, until someone restarts it.
    "galera": f"{INTACT}|failed DEGRADED .*is unhealthy",
    "patroni": f"{INTACT}|failed CRASH",
    # See docs/results/brokers.md for these two.
    "rabbitmq": f"{INTACT}|failed DEGRADED .*consumers did not resume.*INTERNAL_ERROR",
    "nats": "failed DEGRADED .*without JetStream",
}
WITH_A_FULL_COPY = ("redis", "sentinel", "valkey-cluster", "consul")
REMEDIES = {"kafka": "flush.messages=1", "nats": "sync_interval: always"}
"""The output must name these. test_remedies.py has those of the other stores."""
STARTED_BY_THE_USER = ("redis", "etcd", "garage")
"""These run already when `init` comes. straybit starts the others."""

FULL_DISK_TEST = """\
from contextlib import suppress

from straybit import CommandError, FullDisk


def test_a_full_disk(cluster):
    with cluster.trial(FullDisk({nodes})) as trial:
        if command := {grow!r}:
            with suppress(CommandError):
                cluster.exec(cluster.leader(), command)
        trial.watch(3)
    trial.expect_recovered()
"""


def verdicts_of(store):
    """Return the pattern for each drafted test but the storm."""
    patterns = {POWER: AFTER_POWER_LOSS[store], ROLL: INTACT}
    if store in WITH_A_FULL_COPY:
        patterns[COPY] = INTACT
    return VERDICTS[store] | patterns


def keep_version(project, store):
    """The image's name comes last, for a build that prints only its commit."""
    service, program, options = STORES[store]["version"].split(maxsplit=2)
    run = "docker compose --progress=quiet run --rm --no-deps --no-TTY"
    output = project.run(f"{run} --entrypoint={program} {service} {options}")
    output += project.run(f"docker compose config --images {service}")
    (REPORTS / store / "version.txt").write_text(output)


def test_a_known_store_needs_no_edit(project, tmp_path):
    """One drafted test shows that quickly. The stages of the stores run all of them."""
    draft_suite(project, "redis", is_running=False)

    output, verdicts = run_suite(project, tmp_path / "report", "-k", KILL)

    assert_verdicts(verdicts, {KILL: INTACT}, output)


@pytest.mark.parametrize("store", STORES)
def test_the_drafted_suite_tells_the_truth(project, store):
    """Each test passes or fails as the store deserves."""
    draft_suite(project, store, is_running=store in STARTED_BY_THE_USER)
    report = REPORTS / store / "drafted"

    output, verdicts = run_suite(project, report)
    keep_version(project, store)

    (storm_test,) = (test for test in load_result(report).tests if test.id.endswith(STORM))
    assert find_unknown_harm(store, storm_test) == [], output
    del verdicts[STORM]
    if store in ("etcd", "consul", "mongodb"):  # without harm, a promise must have a verdict
        assert re.search(r"linearizability.*: (held in [\d,]+ reads|broken for)", output), output
    assert_verdicts(verdicts, verdicts_of(store), output)
    assert REMEDIES.get(store, "") in output
    if store == "kafka":  # its client library must not warn
        assert "warnings summary" not in output


@pytest.mark.parametrize("store", STORES)
def test_full_disks_lose_nothing(project, store):
    """The drafted description also serves this fault, for which `init` drafts no test."""
    draft_suite(project, store, is_running=False)
    nodes = re.search(r'PowerLoss\((".*")\)', project.tests.read_text())[1]
    project.tests.write_text(FULL_DISK_TEST.format(nodes=nodes, grow=STORES[store].get("grow")))

    output, verdicts = run_suite(project, REPORTS / store / "full-disk")

    assert_verdicts(verdicts, {FULL_DISK: AFTER_A_FULL_DISK.get(store, INTACT)}, output)
