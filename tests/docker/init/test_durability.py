"""With a driver, an unsafe setting loses writes, and its safe twin does not."""

import pytest
from drafting import assert_verdicts, prepare, run_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

LOST = "failed (SILENT|NOTICED) .*acknowledged writes (is|are) missing on"
INTACT = "passed (MASKED|DETECTED)"

AT_THE_END = """
from straybit import Kill, PowerLoss, Step


def test_it(cluster):
    for _ in range(3):  # a store that syncs on a timer may survive one by luck
        with cluster.trial({fault}) as trial:
            trial.watch(3)
        trial.expect_recovered()
"""
FAILOVER = """
from straybit import Isolate


def test_it(cluster):
    with cluster.trial(Isolate(cluster.leader(), within="{group}")) as trial:
        trial.watch(20)
    trial.expect_recovered()
"""


def verdict_of(project, compose_text, test, edit=None):
    project.compose_file.write_text(compose_text)
    project.init()
    if edit:
        project.edit(*edit)
    project.tests.write_text(test)
    return run_suite(project, project.folder / "report")


@pytest.mark.parametrize(("flush", "verdict"), [(0, LOST), (1, INTACT)], ids=["0", "1"])
def test_galera_needs_its_log_if_all_nodes_are_killed(project, flush, verdict):
    """Otherwise, the last commits are only in the memory of each."""
    text = prepare(project, "galera").replace("trx-commit=1", f"trx-commit={flush}")
    test = AT_THE_END.format(fault='Step(Kill("mysql"), at_s=2)')
    output, verdicts = verdict_of(project, text, test)
    assert_verdicts(verdicts, {"test_it": verdict}, output)


def test_postgres_loses_commits_that_it_did_not_wait_for(project):
    """The drafted suite has the twin with the default."""
    edit = "synchronous_commit: default", "synchronous_commit: off"
    test = AT_THE_END.format(fault='PowerLoss("postgres")')
    output, verdicts = verdict_of(project, prepare(project, "postgres"), test, edit)
    assert_verdicts(verdicts, {"test_it": LOST}, output)


def test_a_failover_of_mongodb_loses_writes_without_a_majority(project):
    """The drafted suite has the twin with the default."""
    edit = "w: default", "w: 1"
    test = FAILOVER.format(group="mongo")
    output, verdicts = verdict_of(project, prepare(project, "mongodb"), test, edit)
    assert_verdicts(verdicts, {"test_it": LOST}, output)
