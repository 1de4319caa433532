"""The pytest runs of 0.7, their comparison, and the test that a storm printed still work.

The files are in `stored/0.7/`.

| file | command |
|---|---|
| `pytest/` | `STORM_BUDGET_S=30 pytest suite --straybit-backend=sim --straybit-max-writes=10` |
| `pytest-worse/` | the same with `STORM_BUDGET_S=0.01`, which the storm misses |
| `printed-test.txt` | what that storm printed |
| `diff.json` | `straybit diff pytest pytest-worse --json` |
| `storm/` | pytest with a storm that fails on the whole model of S3, so its rounds have data |
| `pytest-compose/` | `pytest chaos-tests -k "killed or power" --straybit-max-writes=5` in `redis/` |
"""

import json
import shutil

import pytest
from programs import STORED
from shapes import lacking
from stored_histories import dropped_from

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import read_histories

THEN = STORED / "0.7"
PRINTED_TEST = (THEN / "printed-test.txt").read_text()
RUNS_WITH_HISTORIES = ["pytest", "pytest-worse", "pytest-compose"]
ROUND_OUTCOMES = {"passed": "MASKED", "failed": "DEGRADED"}
"""The only stored round that failed recovered too late."""


def read(path):
    return json.loads(path.read_bytes())


@pytest.mark.parametrize(
    ("folder", "exit_code"),
    [("pytest", 0), ("pytest-worse", 1), ("storm", 1), ("pytest-compose", 0)],
)
def test_the_journal_gives_the_same_result(folder, exit_code, straybit, tmp_path):
    """Every key keeps its value, also those of storms and hot keys."""
    shutil.copy(THEN / folder / "journal.ndjson", tmp_path)
    assert straybit("report", ".").ret == exit_code
    assert lacking(read(THEN / folder / "result.json"), read(tmp_path / "result.json")) == []
    assert {"junit.xml", "report.html", "summary.md"} <= {path.name for path in tmp_path.iterdir()}


@pytest.mark.parametrize("folder", RUNS_WITH_HISTORIES)
def test_each_history_is_judged_as_before(folder):
    """Trials and rounds keep their outcomes."""
    result = read(THEN / folder / "result.json")
    storms = [storm for test in result["tests"] for storm in test["storms"]]
    rounds = [round_ for storm in storms for round_ in storm["rounds"]]
    expected = [trial["outcome"] for trial in result["trials"]]
    expected += [ROUND_OUTCOMES[round_["verdict"]] for round_ in rounds]
    path = THEN / folder / "histories.ndjson"
    assert [judge_history(history).outcome for history in read_histories(path)] == expected


@pytest.mark.parametrize("folder", RUNS_WITH_HISTORIES)
def test_no_part_of_a_history_is_dropped(folder):
    """The reader ignores unknown keys, so a key that is renamed needs a conversion."""
    path = THEN / folder / "histories.ndjson"
    assert dropped_from(path) == []


def test_two_stored_runs_are_compared_as_before(straybit):
    """The comparison keeps its keys, its verdicts, and the bounds of each recovery."""
    result = straybit("diff", str(THEN / "pytest"), str(THEN / "pytest-worse"), "--json")
    assert result.ret == 1
    assert lacking(read(THEN / "diff.json"), json.loads(result.stdout.str())) == []


def test_a_stored_run_that_was_fixed_is_no_regression(straybit):
    """A report in each folder names the run as well as the folder does."""
    old, new = (str(THEN / folder / "result.json") for folder in ("pytest-worse", "pytest"))
    result = straybit("diff", old, new, "--markdown")
    assert result.ret == 0
    result.stdout.fnmatch_lines(["*better*test_storm*"])


def test_the_printed_test_repeats_the_failure(play, pytester):
    """Its round has the same plan, and misses the budget again."""
    play(PRINTED_TEST).assert_outcomes(failed=1)
    then = read(THEN / "pytest-worse/result.json")["tests"][-1]["storms"][0]["rounds"][-1]
    (test,) = read(pytester.path / "straybit-out/pytest/result.json")["tests"]
    now = test["storms"][0]["rounds"][-1]
    assert (now["plan"], now["verdict"]) == (then["plan"], "failed")
    assert now["recovery"]["at_most_s"] > 0.01


def test_the_printed_test_passes_with_a_larger_budget(play):
    """Only its budget makes it fail."""
    source = PRINTED_TEST.replace("recover_within_s=0.01", "recover_within_s=30")
    play(source).assert_outcomes(passed=1)
