"""`.ci/run due MINUTES`."""

import pytest
from stage_checkout import Revision
from stage_results import ASSUMED_S, Result, choose_due, format_results

from .checkout import SHORT_TABLE, Checkout, during, stages_that, started

pytestmark = pytest.mark.slow

TODAY = Revision("c2", "f2")
EARLIER = Revision("c1", "f1")


def result(stage, *, day=1, has_passed=True, duration_s=60, revision=EARLIER):
    return Result(stage, has_passed, duration_s, f"2001-01-{day:02}T00:00:00Z", revision)


def due(*results, never_run=(), revision=TODAY, budget_s=3600):
    by_stage = {result.stage: result for result in results}
    return choose_due([*by_stage, *never_run], by_stage, revision, budget_s)


def test_failed_stages_come_first_and_then_the_oldest():
    """A stage that passed on today's files is not due, however long ago that was."""
    chosen = due(
        result("proven", day=1, revision=Revision("another commit", TODAY.files)),
        result("recent", day=3),
        result("old", day=2),
        result("uncommitted", day=4, revision=None),
        result("failed", day=5, has_passed=False, revision=TODAY),
        never_run=["new"],
    )
    assert chosen == ["failed", "new", "uncommitted", "old", "recent"]


def test_runs_on_uncommitted_files_take_turns():
    """Otherwise, each of them would repeat the stages of the one before."""
    results = (result("just run", day=2, revision=None), result("old", day=1))
    assert due(*results, revision=None) == ["old", "just run"]


def test_a_stage_that_does_not_fit_leaves_its_time_to_the_next():
    """The budget may be used up to the second."""
    durations_s = {"a": 100, "b": 101, "c": 100, "d": 1}
    results = [result(stage, duration_s=took_s) for stage, took_s in durations_s.items()]
    assert due(*results, budget_s=200) == ["a", "c"]


@pytest.mark.parametrize("results", [[], [result("a", has_passed=False, duration_s=1)]])
def test_only_a_pass_tells_how_short_a_stage_is(results):
    """A stage may have failed at its first command."""
    by_stage = {result.stage: result for result in results}

    assert choose_due(["a"], by_stage, TODAY, ASSUMED_S) == ["a"]
    assert choose_due(["a"], by_stage, TODAY, ASSUMED_S - 1) == []


@pytest.fixture
def ci(tmp_path):
    return Checkout.create(tmp_path, SHORT_TABLE)


def test_it_runs_the_stages_that_it_lists(ci):
    """A stage that fails again runs only once, and fails the run."""
    failed = result("third", has_passed=False)
    ci.file.write_text(format_results([result("first", duration_s=3000), failed]))

    listed = ci.run("due", "20", "--list")
    run = ci.run("due", "20", failing="stage-third")

    assert listed.stdout == "These stages are due, and fit into 20 minutes:\nthird\nsecond\n"
    assert list(started(run)) == ["setup", "third", "second"]
    assert (run.returncode, stages_that("FAILED", run)) == (1, ["third"])


def test_a_stage_that_takes_longer_displaces_a_later_one(ci):
    """The time that is left decides, and not the list from the beginning."""
    durations_s = {"first": 0, "second": 60, "third": 0}
    results = [result(stage, duration_s=took_s) for stage, took_s in durations_s.items()]
    ci.file.write_text(format_results(results))

    run = ci.run("due", "1", hook=during("first", "sleep 1"))

    assert "first\nsecond\nthird\n" in run.stdout
    assert list(started(run)) == ["setup", "first", "third"]
