"""`outrun_log` forces a full copy in real stores, or says why it cannot."""

import pytest
from drafting import COPY, assert_verdicts, draft_suite, prepare, run_suite, with_images

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1500)]

COPIED = "passed MASKED .* outran the log, and .* got a full copy"
FAULTS = ("Kill", "Pause", "Isolate")

HEAD = """\
import straybit


def outrun(cluster, fault="Kill", **limits):
    with cluster.trial(getattr(straybit, fault)(cluster.follower())) as trial:
        trial.outrun_log(**limits)
    trial.expect_recovered()
"""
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
POSTGRES_TESTS = """
def ask(cluster, sql):
    return cluster.exec("primary", ["psql", "-U", "shop", "-d", "postgres", "-c", sql])


def test_short_slot(cluster):
    assert "filler" not in ask(cluster, "select tablename from pg_tables")
    ask(cluster, "alter system set max_slot_wal_keep_size = '16MB'")
    ask(cluster, "select pg_reload_conf()")
    outrun(cluster, "Isolate")
"""


def draft(project, store, old="", new=""):
    """Return what `init` says about a store with one change."""
    text = prepare(project, store)
    assert old in text
    project.compose_file.write_text(text.replace(old, new))
    return project.init()


def run_faults(project, faults, more=""):
    tests = [f"def test_{fault}(cluster):\n    outrun(cluster, {fault!r})\n" for fault in faults]
    project.tests.write_text("\n\n".join([HEAD, *tests, more]))
    return run_suite(project, project.folder / "report")


def all_copied(faults):
    return {f"test_{fault}": COPIED for fault in faults}


def test_redis_needs_its_own_new_receipt(project):
    """Neither the copy after any restart, nor an earlier one, nor another replica's is enough."""
    draft(project, "redis")
    assert COPY in project.tests.read_text()

    output, verdicts = run_faults(project, FAULTS, REDIS_TESTS)

    unproven = {"test_limit": "error", "test_silent": "error .*replica-2 reported no full copy"}
    assert_verdicts(verdicts, all_copied(FAULTS) | unproven, output)
    assert "lower `repl-backlog-size`" in output


@pytest.mark.parametrize("store", ["consul", "sentinel", "valkey-cluster"])
def test_the_drafted_test_passes(project, tmp_path, store):
    """The log has its default size."""
    draft_suite(project, store, is_running=False)

    output, verdicts = run_suite(project, tmp_path / "report", "-k", COPY)

    assert_verdicts(verdicts, {COPY: COPIED}, output)


def test_etcd_passes_with_its_defaults(project):
    """That takes too long for a drafted test."""
    assert "--snapshot-count 1000" in draft(project, "etcd")
    assert COPY not in project.tests.read_text()

    output, verdicts = run_faults(project, ["Kill"])

    assert_verdicts(verdicts, all_copied(["Kill"]), output)


SHORT_LOGS = {
    "etcd": ("etcd --data-dir", "etcd --snapshot-count 1000 --data-dir"),
    "consul": ("-server", "-server -hcl raft_trailing_logs=1000 -hcl raft_snapshot_threshold=1000"),
}


@pytest.mark.parametrize("store", SHORT_LOGS)
def test_messages_in_flight_do_not_save_a_member(project, store):
    """The log is as short as straybit advises."""
    draft(project, store, *SHORT_LOGS[store])
    assert COPY in project.tests.read_text()

    output, verdicts = run_faults(project, ["Pause", "Isolate"])

    assert_verdicts(verdicts, all_copied(["Pause", "Isolate"]), output)


def test_a_newer_etcd_has_its_receipt_in_json(project):
    """The leader is the one that falls behind."""
    text = prepare(project, "etcd").replace(*SHORT_LOGS["etcd"])
    project.compose_file.write_text(with_images(text.replace("store:etcd", "store:etcd35")))
    project.init()
    project.tests.write_text(project.tests.read_text().replace("follower(", "leader("))

    output, verdicts = run_suite(project, project.folder / "report", "-k", COPY)

    assert_verdicts(verdicts, {COPY: COPIED}, output)


def test_a_standby_without_a_slot_cannot_catch_up(project):
    """The failure quotes the standby, and names the setting."""
    assert "No test of a full copy" in draft(project, "postgres")

    output, verdicts = run_faults(project, ["Kill"])

    assert_verdicts(verdicts, {"test_Kill": "failed .*has already been removed"}, output)
    assert "primary_slot_name" in output


def test_a_slot_keeps_the_log_up_to_its_limit(project):
    """Until then, the standby catches up from that log."""
    draft(project, "postgres", " -R ", " -R -C -S spare ")

    output, verdicts = run_faults(project, ["Pause"], POSTGRES_TESTS)

    patterns = {"test_Pause": "error", "test_short_slot": "failed .*could not catch up"}
    assert_verdicts(verdicts, patterns, output)
    assert "replication slot spare" in output


def test_a_standby_that_takes_a_new_backup_passes(project):
    """Its script does that at each start."""
    check = "if [ ! -e"
    draft(project, "postgres", check, f"[ $$1 = initdb ] || rm -rf $$PGDATA; {check}")

    output, verdicts = run_faults(project, ["Kill"])

    assert_verdicts(verdicts, all_copied(["Kill"]), output)


def test_a_users_own_standby_is_not_put_at_risk(project):
    """Nothing could repair it."""
    draft_suite(project, "postgres", is_running=True)
    project.tests.write_text(f"{HEAD}\n\ntest_kill = outrun\n")

    output = project.run("pytest chaos-tests", exit_codes=[1])

    assert "may leave standby behind for good" in output
