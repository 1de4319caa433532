"""The suites that 0.8 drafted for its drivers, and their runs, still work.

The files are in `stored/0.8/`. The histories are packed with xz, and paths begin with `/case`.

| file | command |
|---|---|
| `redis/`, `nats/` | `straybit init --file compose.yaml` |
| `pytest-driver/` | `pytest chaos-tests -k killed` in `redis/` |
| `pytest-roll/` | `pytest chaos-tests -k rolling` in `redis/` |
| `pytest-storm/` | `pytest chaos-tests -k storm` in `redis/` |
| `pytest-lost/` | `pytest chaos-tests -k power` in `redis/`, with `--appendfsync no`; it fails |
| `pytest-nats/` | `pytest chaos-tests -k rolling` in `nats/` |
| `diff.json` | `straybit diff pytest-roll pytest-nats --json` |
"""

import json
import shutil

import pytest
from programs import STORED, unpack_copy
from shapes import lacking
from stored_histories import dropped_from

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import read_histories

THEN = STORED / "0.8"
RUNS = ["pytest-driver", "pytest-roll", "pytest-storm", "pytest-lost", "pytest-nats"]


def read(path):
    return json.loads(path.read_bytes())


@pytest.fixture
def unpack(tmp_path):
    """Copy a run to `tmp_path`, and return the path of its unpacked histories."""
    return lambda folder: unpack_copy(THEN / folder, tmp_path / folder) / "histories.ndjson"


@pytest.mark.parametrize("folder", RUNS)
def test_the_journal_gives_the_same_result(folder, straybit, tmp_path):
    """Every key keeps its value, and only the run that lost writes fails."""
    shutil.copy(THEN / folder / "journal.ndjson", tmp_path)
    assert straybit("report", ".").ret == (1 if folder == "pytest-lost" else 0)
    assert lacking(read(THEN / folder / "result.json"), read(tmp_path / "result.json")) == []
    assert {"junit.xml", "report.html", "summary.md"} <= {path.name for path in tmp_path.iterdir()}


@pytest.mark.parametrize("folder", RUNS)
def test_each_history_is_judged_as_before(folder, unpack):
    """Trials and rounds keep their outcomes."""
    result = read(THEN / folder / "result.json")
    rounds = [
        round_ for test in result["tests"] for storm in test["storms"] for round_ in storm["rounds"]
    ]
    assert all(round_["verdict"] == "passed" for round_ in rounds)
    expected = [trial["outcome"] for trial in result["trials"]] + ["MASKED"] * len(rounds)
    histories = read_histories(unpack(folder))
    assert [judge_history(history).outcome for history in histories] == expected


@pytest.mark.parametrize("folder", RUNS)
def test_no_part_of_a_history_is_dropped(folder, unpack):
    """The reader ignores unknown keys, so a key that is renamed needs a conversion."""
    path = unpack(folder)
    assert dropped_from(path) == []


def test_two_stored_runs_are_compared_as_before(straybit, unpack):
    """The comparison keeps its keys, its verdicts, and the bounds of each recovery."""
    old, new = (str(unpack(folder).parent) for folder in ("pytest-roll", "pytest-nats"))
    result = straybit("diff", old, new, "--json")
    assert lacking(read(THEN / "diff.json"), json.loads(result.stdout.str())) == []
