"""`outrun_log` leaves a standby of PostgreSQL behind, or says why it cannot."""

import pytest
from drafted_suite import COPIED, Suite, outrun_tests
from drafting import draft_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

POSTGRES_TESTS = """
def ask(cluster, sql):
    return cluster.exec("primary", ["psql", "-U", "shop", "-c", sql])


def test_short_slot(cluster):
    assert "filler" not in ask(cluster, "select tablename from pg_tables")
    ask(cluster, "alter system set max_slot_wal_keep_size = '16MB'")
    ask(cluster, "select pg_reload_conf()")
    outrun(cluster, "Isolate")
"""


def test_a_standby_without_a_slot_cannot_catch_up(project):
    """The failure quotes the standby, and names the setting."""
    suite = Suite(project, "postgres")
    assert "No test of a full copy" in suite.output_of_init
    project.tests.write_text(outrun_tests("Kill"))

    output = suite.expect({"test_Kill": "failed .*has already been removed"})

    assert "primary_slot_name" in output


def test_the_cause_needs_no_line_of_the_standby(project):
    """Like Spilo, it logs only to files."""
    suite = Suite(project, "postgres", ("exec postgres", "exec postgres -c logging_collector=on"))
    project.tests.write_text(outrun_tests("Kill"))

    output = suite.expect({"test_Kill": "failed .*standby reported no full copy"})

    assert "primary_slot_name" in output


def test_a_slot_keeps_the_log_up_to_its_limit(project):
    """Until then, the standby catches up from that log."""
    suite = Suite(project, "postgres", (" -R ", " -R -C -S spare "))
    project.tests.write_text(outrun_tests("Pause") + POSTGRES_TESTS)

    suite.expect(
        {
            "test_Pause": "(?s)error INVALID .*replication slot spare",
            "test_short_slot": "failed .*could not catch up",
        }
    )


def test_a_standby_that_takes_a_new_backup_passes(project):
    """Its script does that at each start."""
    check = "if [ ! -e"
    suite = Suite(project, "postgres", (check, f"rm -rf $$PGDATA; {check}"))
    project.tests.write_text(outrun_tests("Kill"))

    suite.expect({"test_Kill": COPIED})


def test_a_users_own_standby_is_not_put_at_risk(project):
    """Nothing could repair it."""
    draft_suite(project, "postgres", is_running=True, in_place=True)
    project.tests.write_text(outrun_tests("Kill"))

    output = project.run("pytest chaos-tests", exit_codes=[1])

    assert "may leave standby behind for good" in output
