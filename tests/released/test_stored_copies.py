"""The runs of 0.10 on sealed copies still open, with their causes and remedies.

The files are in `stored/0.10/`. Large ones are packed with xz, and paths begin with `/case`.
Only some histories of a run are kept. `outcomes.txt` has the outcome that 0.10 gave to each.

| file | command |
|---|---|
| `uploads/` | `straybit init --file compose.yaml` in `examples/uploads` |
| `uploads-writes/` | the same with the quickstart's fixes but no fsync, and with `write` and `read` |
| `uploads-writes/init.json` | its `--data-json` |
| `pytest-side-by-side/` | `pytest chaos-tests` in `uploads/`, with four workers; it fails |
| `pytest-last-failed/` | the same with `--last-failed`, after the quickstart's fixes |
| `pytest-writes/` | a reboot that loses writes, and a kill that loses none, in `uploads-writes/` |
| `diff.json` | `straybit diff pytest-side-by-side pytest-last-failed --json` |

`test_drafted_suite.py` collects and runs the two suites.
"""

import json

import pytest
from programs import STORED, unpack_copy
from shapes import lacking
from stored_histories import dropped_from

from straybit.causes.wording import NOT_TRIED, describe_advice
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import read_histories
from straybit.targets.compose.evidence.remedies import explain_history

THEN = STORED / "0.10"
EXIT_CODES = {"pytest-last-failed": 0, "pytest-side-by-side": 1, "pytest-writes": 1}


def read(path):
    return json.loads(path.read_bytes())


@pytest.fixture
def unpack(tmp_path):
    """Copy a run to `tmp_path`, unpack its files, and return the copy."""
    return lambda folder: unpack_copy(THEN / folder, tmp_path / folder)


@pytest.fixture
def report_again(unpack, straybit, tmp_path):
    """Write the reports of a run to `tmp_path` from its journal alone, and return the exit code."""

    def _report_again(folder):
        (unpack(folder) / "journal.ndjson").rename(tmp_path / "journal.ndjson")
        return straybit("report", ".").ret

    return _report_again


@pytest.mark.parametrize(("folder", "exit_code"), EXIT_CODES.items())
def test_the_journal_gives_the_same_result(folder, exit_code, report_again, tmp_path):
    """Every key keeps its value, also those of the application's own data and writes."""
    assert report_again(folder) == exit_code
    assert lacking(read(tmp_path / folder / "result.json"), read(tmp_path / "result.json")) == []
    assert {"junit.xml", "report.html", "summary.md"} <= {path.name for path in tmp_path.iterdir()}


@pytest.mark.parametrize(
    ("folder", "remedy"),
    [
        ("pytest-side-by-side", "web-uploads:/app/uploads"),
        ("pytest-side-by-side", "restart: unless-stopped"),
        ("pytest-writes", "fsync"),
    ],
)
def test_the_journal_has_the_remedies(folder, remedy, report_again, tmp_path):
    """The summary that is written again gives the same advice."""
    report_again(folder)
    assert remedy in (tmp_path / "summary.md").read_text()


def test_a_history_still_gives_its_advice(unpack):
    """0.10 stored the cause of a failed reboot as two sentences."""
    histories = read_histories(unpack("pytest-side-by-side") / "histories.ndjson")
    (reboot,) = (history for history in histories if history.faults[0].obstacle)
    advice = explain_history(reboot, [Risk.NO_RECOVERY], processes={}, groups={})
    cause, remedy, caveat = describe_advice(advice)
    assert caveat == NOT_TRIED
    assert cause.startswith("Likely cause: web has no `restart` policy")
    assert remedy == "To prevent it: give web `restart: unless-stopped` in the compose file."


@pytest.mark.parametrize("folder", EXIT_CODES)
def test_each_history_is_judged_as_before(folder, unpack):
    """Trials keep their outcomes."""
    run = unpack(folder)
    histories = read_histories(run / "histories.ndjson")
    outcomes = [judge_history(history).outcome for history in histories]
    assert outcomes == (run / "outcomes.txt").read_text().split()


@pytest.mark.parametrize("folder", EXIT_CODES)
def test_no_part_of_a_history_is_dropped(folder, unpack):
    """The reader ignores unknown keys, so a key that is renamed needs a conversion."""
    assert dropped_from(unpack(folder) / "histories.ndjson") == []


def test_two_runs_are_compared_as_before(straybit, unpack):
    """The comparison keeps its keys, its verdicts, and the bounds of each recovery."""
    runs = [unpack(folder).name for folder in ("pytest-side-by-side", "pytest-last-failed")]
    result = straybit("diff", *runs, "--json")
    assert lacking(read(THEN / "diff.json"), json.loads(result.stdout.str())) == []


def test_runs_on_different_compose_files_are_not_merged(straybit, unpack):
    """A stored run still says what it ran on."""
    runs = [unpack(folder).name for folder in ("pytest-side-by-side", "pytest-last-failed")]
    result = straybit("report", *runs, "--out", "merged")
    assert result.ret == 2
    assert "compose" in result.stderr.str()
