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
from msgspec.structs import replace
from programs import STORED, unpack_copy
from shapes import lacking
from stored_histories import dropped_from
from straybit.trial import history_file, record

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import append_histories, read_histories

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
    """Trials and rounds keep their outcomes, and the functions of 0.6 give the same records."""
    result = read(THEN / folder / "result.json")
    rounds = [
        round_ for test in result["tests"] for storm in test["storms"] for round_ in storm["rounds"]
    ]
    assert all(round_["verdict"] == "passed" for round_ in rounds)
    expected = [trial["outcome"] for trial in result["trials"]] + ["MASKED"] * len(rounds)
    path = unpack(folder)
    records = list(map(judge_history, read_histories(path)))
    assert [judged.outcome for judged in records] == expected
    assert list(map(record.judge_history, history_file.read_histories(path))) == records


@pytest.mark.parametrize("folder", RUNS)
def test_no_part_of_a_history_is_dropped(folder, unpack):
    """The reader ignores unknown keys, so a key that is renamed needs a conversion."""
    path = unpack(folder)
    assert dropped_from(path) == []


def test_the_functions_of_0_6_find_lost_messages(unpack, tmp_path):
    """That also holds after a program has left other records out."""
    (history,) = read_histories(unpack("pytest-nats"))
    lost = next(operation.key for operation in history.log if operation.key and operation.is_ok)

    def without_lost(operation):
        kept = tuple(message for message in operation.messages if message.key != lost)
        return operation if operation.key else replace(operation, messages=kept)

    damaged = replace(history, log=list(map(without_lost, history.log)))
    append_histories(tmp_path / "damaged.ndjson", [damaged])
    (converted,) = history_file.read_histories(tmp_path / "damaged.ndjson")
    expected = judge_history(damaged)
    assert expected.outcome == "SILENT"
    assert record.judge_history(converted) == expected
    edited = replace(converted, log=converted.log[:-1])
    assert record.judge_history(edited).outcome == "SILENT"


def test_a_program_for_0_6_can_leave_the_lost_writes_out(unpack):
    """What it removes from `data` is not judged."""
    *_, history = history_file.read_histories(unpack("pytest-lost"))
    assert record.judge_history(history).outcome == "SILENT"
    assert record.judge_history(replace(history, data=[])).outcome == "MASKED"


def test_two_stored_runs_are_compared_as_before(straybit, unpack):
    """The comparison keeps its keys, its verdicts, and the bounds of each recovery."""
    old, new = (str(unpack(folder).parent) for folder in ("pytest-roll", "pytest-nats"))
    result = straybit("diff", old, new, "--json")
    assert lacking(read(THEN / "diff.json"), json.loads(result.stdout.str())) == []
