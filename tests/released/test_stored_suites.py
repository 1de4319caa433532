"""The runs of 0.9 still open: those with callers, proxies and backups, and merged ones.

The files are in `stored/0.9/`. The histories are packed with xz, and paths begin with `/case`.

| file | command |
|---|---|
| `pytest-proxy/` | `pytest chaos-tests -k killed` in `redis-proxy/` |
| `pytest-caller/` | the same in `redis-caller/`, whose caller does not recover |
| `pytest-shop/` | `pytest chaos-tests` in `shop/`, ended by Ctrl-C; without its histories |
| `pytest-backup/` | pytest with a `Disaster` on PostgreSQL |
| `pytest-isolation/` | pytest with write skew, and with a restore that changes text |
| `pytest-down-and-up/` | pytest with a `DownAndUp` that loses an anonymous volume |
| `pytest-repeats/` | `pytest --count 3` on the simulator |
| `parts/` | `pytest --splits 2 --group N` on the simulator; job 2 passed once and failed once |
| `merged-green/` | `straybit report` of `parts/1` and `parts/2-green` |
| `merged-red/` | `straybit report` of all three parts |
| `diff.json` | `straybit diff merged-green merged-red --json` |
"""

import json
import shutil

import pytest
from programs import STORED, unpack_copy
from shapes import describe_json, lacking
from stored_histories import dropped_from

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import read_histories

THEN = STORED / "0.9"
EXIT_CODES = {
    "pytest-proxy": 0,
    "pytest-caller": 1,
    "pytest-shop": 1,
    "pytest-backup": 0,
    "pytest-isolation": 1,
    "pytest-down-and-up": 1,
    "pytest-repeats": 0,
    "merged-green": 0,
    "merged-red": 1,
}
RUNS_WITH_HISTORIES = [folder for folder in EXIT_CODES if folder != "pytest-shop"]


def read(path):
    return json.loads(path.read_bytes())


def outcomes_of(result):
    return [trial["outcome"] for trial in result["trials"]]


def judge_run(folder):
    """Return the outcome of each history of a run."""
    histories = read_histories(folder / "histories.ndjson")
    return [judge_history(history).outcome for history in histories]


@pytest.fixture
def unpack(tmp_path):
    """Copy a folder to `tmp_path`, unpack its histories, and return the copy."""
    return lambda folder: unpack_copy(THEN / folder, tmp_path / folder)


@pytest.mark.parametrize(("folder", "exit_code"), EXIT_CODES.items())
def test_the_journal_gives_the_same_result(folder, exit_code, straybit, tmp_path):
    """Every key keeps its value, also those of jobs, repeats and isolation."""
    shutil.copy(THEN / folder / "journal.ndjson", tmp_path)
    assert straybit("report", ".").ret == exit_code
    assert lacking(read(THEN / folder / "result.json"), read(tmp_path / "result.json")) == []
    assert {"junit.xml", "report.html", "summary.md"} <= {path.name for path in tmp_path.iterdir()}


@pytest.mark.parametrize("folder", RUNS_WITH_HISTORIES)
def test_each_history_is_judged_as_before(folder, unpack):
    """Trials keep their outcomes."""
    expected = outcomes_of(read(THEN / folder / "result.json"))
    assert judge_run(unpack(folder)) == expected


@pytest.mark.parametrize("folder", RUNS_WITH_HISTORIES)
def test_no_part_of_a_history_is_dropped(folder, unpack):
    """The reader ignores unknown keys, so a key that is renamed needs a conversion."""
    path = unpack(folder) / "histories.ndjson"
    assert dropped_from(path) == []


@pytest.mark.parametrize(
    ("merged", "parts"),
    [("merged-green", ["parts/1", "parts/2-green"]), ("merged-red", ["parts"])],
)
def test_stored_jobs_are_merged_as_before(merged, parts, straybit, unpack, tmp_path):
    """The result has the same keys, jobs, tests and outcomes, and a history for each trial."""
    unpack("parts")
    assert straybit("report", *parts, "--out", "merged").ret == EXIT_CODES[merged]
    then, now = read(THEN / merged / "result.json"), read(tmp_path / "merged/result.json")
    assert set(describe_json("result", then)) <= set(describe_json("result", now))
    assert [job["run_id"] for job in now["jobs"]] == [job["run_id"] for job in then["jobs"]]
    for test in then["tests"]:
        del test["kept_logs"]  # the parts are stored without their logs
    kept = {key: then[key] for key in ("verdict", "counts", "tests")}
    assert lacking(kept, now) == []
    assert judge_run(tmp_path / "merged") == outcomes_of(now) == outcomes_of(then)


def test_a_missing_job_is_noticed(straybit, unpack):
    """A stored job still says which tests it left to the others."""
    unpack("parts")
    result = straybit("report", "parts/1", "--out", "merged")
    assert result.ret == 2
    assert "test_b" in result.stdout.str() + result.stderr.str()


def test_two_merged_runs_are_compared_as_before(straybit, unpack):
    """The comparison keeps its keys, its verdicts, and the bounds of each recovery."""
    old, new = (str(unpack(folder)) for folder in ("merged-green", "merged-red"))
    result = straybit("diff", old, new, "--json")
    assert result.ret == 1
    assert lacking(read(THEN / "diff.json"), json.loads(result.stdout.str())) == []
