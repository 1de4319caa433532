"""`straybit replay` finds a trial in any journal, and runs the command that repeats it."""

import json
import os
from pathlib import Path

import psutil
import pytest

from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import describe_run
from straybit.journal.records import RunEnded, Trial

FLIP = "1/127.0.0.1:8000/up/request/0/body/9"
OTHER_FLIP = "1/127.0.0.1:8000/up/request/0/body/10"
CHECK = f"straybit check --repeat={FLIP} --to 127.0.0.1:8000 -- curl 'a b; $HOME'"


def write_run(folder, *trials, changed_at=None):
    """Write a journal with these trials."""
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    with Journal(folder / JOURNAL) as journal:
        journal.write(describe_run("check", command="", id=folder.name, backend="", seed=0))
        for record in (*trials, RunEnded()):
            journal.write(record)
    if changed_at is not None:
        os.utime(folder / JOURNAL, (changed_at, changed_at))


def finding(trial_id="f1", flip=FLIP, outcome="SILENT", replay=CHECK):
    """Return the record of a flip that a check tried."""
    return Trial(id=trial_id, flips=(flip,), outcome=outcome, replay=replay)


@pytest.fixture
def commands(monkeypatch):
    """The straybit commands that were run. Each repeats FLIP with the outcome SILENT."""
    calls = []

    def run_command(arguments):
        calls.append(arguments)
        write_run(Path(arguments[arguments.index("--out") + 1]) / "repeat", finding())

    monkeypatch.setattr("straybit.cli._findings.run_command", run_command)
    return calls


@pytest.mark.parametrize("name", ["f7", FLIP])
def test_a_finding_is_repeated_by_its_trial_id_or_flip_id(straybit, commands, name):
    """The command is printed, and gets its words unchanged and our options before the `--`."""
    write_run("straybit-out/check", finding("f1", OTHER_FLIP), finding("f7"))
    done = straybit("replay", name, "--out", "again", "--time", "5m")
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines() == [
        f"repeating trial f7 of check: {CHECK}",
        'trial f7: the same: "nobody noticed" then, "nobody noticed" now',
    ]
    options = ["--to", "127.0.0.1:8000", "--out", "again", "--time", "300.0"]
    assert commands == [["check", f"--repeat={FLIP}", *options, "--", "curl", "a b; $HOME"]]


def test_the_newest_run_is_used_unless_one_is_named(straybit, commands):
    """A different outcome exits with 1, and `--json` prints only the new result."""
    write_run("straybit-out/old", finding(outcome="DETECTED"), changed_at=1000)
    write_run("straybit-out/new", finding(), changed_at=2000)
    assert straybit("replay", FLIP).returncode == 0
    done = straybit("replay", FLIP, "--run", "straybit-out/old", "--json")
    assert done.returncode == 1
    assert '"detected" then, "nobody noticed" now' in done.stderr
    assert [trial["outcome"] for trial in json.loads(done.stdout)["trials"]] == ["SILENT"]


def test_a_flip_that_a_check_missed_is_not_called_harmless(straybit, commands):
    """A check records MASKED even if the test passed with a wrong value."""
    write_run("straybit-out/check", finding(outcome="MASKED"))
    assert '"missed" then' in straybit("replay", "f1").stdout


def test_a_repeat_does_not_hide_the_first_trial_of_the_original_run(straybit, commands):
    """The repeat of f7 is called f1 in its own journal, but f1 still means the check's f1."""
    first = finding("f1", OTHER_FLIP, replay=f"straybit check --repeat={OTHER_FLIP} -- curl")
    write_run("straybit-out/check", first, finding("f7"), changed_at=1000)
    straybit("replay", "f7")
    done = straybit("replay", "f1")
    assert commands[-1][1] == f"--repeat={OTHER_FLIP}"
    assert done.returncode == 2  # the stub repeats another flip, which proves nothing


def test_an_earlier_journal_is_not_taken_for_the_repeat(straybit, monkeypatch):
    """If the command writes no journal, there is no verdict."""
    monkeypatch.setattr("straybit.cli._findings.run_command", lambda _: 2)
    write_run("straybit-out/check", finding())
    write_run("again/repeat", finding())
    assert straybit("replay", "f1", "--out", "again").returncode == 2


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("touch marker", "run it yourself: touch marker"),
        ("straybit init marker", "run it yourself: straybit init marker"),
        ("straybit check 'marker", "run it yourself"),
        ("straybit check -- psql postgres://me:***@db/marker", "contains a masked secret"),
    ],
)
def test_other_commands_and_masked_secrets_are_not_run(straybit, commands, command, message):
    """The error shows the command, so that the user can decide."""
    write_run("straybit-out/check", finding(replay=command))
    done = straybit("replay", "f1")
    assert (done.returncode, commands) == (2, [])
    assert message in done.stderr
    assert not Path("marker").exists()


def test_an_unknown_flip_names_both_places(straybit):
    """The flip is neither in the reference cluster nor in a journal."""
    done = straybit("replay", FLIP)
    assert done.returncode == 2
    assert "there is no link" in done.stderr
    assert "no run in straybit-out has a trial with this flip" in done.stderr


@pytest.mark.parametrize("arguments", [("report", "old"), ("replay", "f1", "--run", "old")])
def test_a_check_of_an_earlier_version_has_no_journal(straybit, arguments):
    """The error says why, and the old report is left as it is."""
    Path("old").mkdir()
    Path("old/result.json").write_text("{}")
    done = straybit(*arguments)
    assert done.returncode == 2
    assert "Up to straybit 0.3, check and follow wrote no journal" in done.stderr
    assert Path("old/result.json").read_text() == "{}"


WAITING_TEST = """
import os, pathlib, signal, threading

def test_waits():
    pathlib.Path("pid").write_text(str(os.getpid()))
    os.kill(os.getppid(), signal.SIGINT)
    threading.Event().wait()
"""


@pytest.mark.slow
@pytest.mark.parametrize("runner", ["pytest", "uvx --from no-such-source straybit test"])
def test_pytest_does_not_outlive_an_interrupted_replay(straybit, runner):
    """After Ctrl-C, the child process has exited by the time that straybit says so."""
    Path("test_waits.py").write_text(WAITING_TEST)
    write_run("straybit-out/check", finding(replay=f"{runner} test_waits.py"))
    done = straybit("replay", "f1")
    assert done.returncode == 130
    assert not psutil.pid_exists(int(Path("pid").read_text()))
