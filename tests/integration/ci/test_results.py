"""The file in which .ci/run keeps the last result of each stage."""

import os
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

import pytest
import stage_results
from stage_results import TIME_FORMAT, Result, format_results, parse_results

from .checkout import SHORT_TABLE, Checkout, during, stages_that, started

pytestmark = pytest.mark.slow

ALL = ["setup", "first", "second", "third"]
CTRL_C = "trap 'exit 2' INT; kill -INT 0"
"""Like pytest, this catches the signal, and fails."""
WAIT_FOR_CTRL_C = """
import pathlib, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
pathlib.Path("build/begun").write_text("yes")
signal.sigwait([signal.SIGINT])
sys.exit(2)
"""


@pytest.fixture
def ci(tmp_path):
    return Checkout.create(tmp_path / "main", SHORT_TABLE)


def now():
    return time.strftime(TIME_FORMAT, time.gmtime())


def test_a_run_records_result_commit_and_duration(ci):
    """Writing the file does not make the tree differ for the next stage."""
    head = ci.git("rev-parse", "--short=12", "HEAD")
    began = now()

    ci.run("first", "second", failing="stage-second", hook=during("first", "sleep 1"))

    first, second = ci.results().values()
    assert (first.has_passed, second.has_passed) == (True, False)
    assert first.revision.commit == second.revision.commit == head
    assert first.duration_s >= 1
    assert began < first.ended <= second.ended <= now()


@pytest.mark.parametrize(
    ("before", "meanwhile"),
    [
        ("echo >new", ":"),
        ("echo >>.gitignore", ":"),
        ("echo >new; git add new", ":"),
        ("git config status.showUntrackedFiles no; echo >new", ":"),
        ("echo >new", "rm new"),
        (":", "echo >new"),
        (":", "echo >new; git add new; git -c user.name=a -c user.email=a@b commit -m new"),
    ],
)
def test_a_run_on_other_files_claims_no_commit(ci, before, meanwhile):
    """The files must be those of the commit both when the stage begins and when it ends."""
    subprocess.run(["sh", "-c", before], cwd=ci.folder, check=True)

    assert ci.run("first", hook=during("first", meanwhile)).returncode == 0

    assert ci.results()["first"].revision is None
    assert ci.file.read_text().endswith("  uncommitted\n")


@pytest.mark.parametrize("is_in_another_repository", [False, True])
def test_a_tree_without_git_runs_and_claims_no_commit(ci, is_in_another_repository):
    """Only `touched` needs git."""
    shutil.rmtree(ci.folder / ".git")
    if is_in_another_repository:
        outer = Checkout(ci.folder.parent)
        outer.write(".gitignore", "main/")
        outer.git("init")
        outer.commit()

    assert stages_that("passed", ci.run("due", "60")) == ALL
    assert {result.revision for result in ci.results().values()} == {None}
    assert "Cannot compare the tree" in ci.run("touched", "HEAD").stdout


def test_a_commit_of_only_the_results_is_no_change(ci):
    """Nothing is touched or due, and `all` repeats nothing."""
    ci.run("all")
    assert ci.run("touched", "HEAD").stdout.endswith("none\n")
    ci.commit()

    assert ci.run("touched", "HEAD~").stdout.endswith("none\n")
    assert ci.run("due", "60").stdout.endswith("none\n")
    again = ci.run("all")
    assert (list(started(again)), stages_that("passed", again)) == (["setup"], ALL)
    assert again.stdout.count("in an earlier run") == 3


def test_a_pass_counts_where_its_commit_is_lost(ci, tmp_path):
    """A shallow clone has the same files, as has a commit that was rewritten."""
    ci.run("first")
    ci.git("add", "--all")
    ci.git("commit", "--amend", "--message=rewritten")
    clone = ci.clone(tmp_path / "shallow", "--depth=1")
    with pytest.raises(subprocess.CalledProcessError):
        clone.git("cat-file", "-e", clone.results()["first"].revision.commit)

    assert list(started(clone.run("all"))) == ["setup", "second", "third"]


@pytest.mark.parametrize("change", ["commit", "edit", "undone edit", "later failure"])
def test_a_pass_only_counts_for_its_files(ci, change):
    """A stage that passed on other files, or has failed since, runs again."""
    if change == "undone edit":
        ci.write("edited")
    ci.run("first")
    if change == "undone edit":
        (ci.folder / "edited").unlink()
    elif change == "later failure":
        ci.run("first", failing="stage-first")
    else:
        ci.write("edited")
    if change == "commit":
        ci.commit()

    assert "first" in started(ci.run("all"))


@pytest.mark.parametrize("interruption", [CTRL_C, "kill -TERM 0", "kill -KILL 0"])
def test_all_continues_an_interrupted_run(ci, interruption):
    """The interrupted stage has no result, and the one after it does not begin."""
    first = ci.run("all", hook=during("second", interruption))
    assert first.returncode != 0
    assert list(started(first)) == ["setup", "first", "second"]
    assert ci.stages_in_file() == ["setup", "first"]

    second = ci.run("all")

    assert list(started(second)) == ["setup", "second", "third"]
    assert (second.returncode, stages_that("passed", second)) == (0, ALL)


def test_ctrl_c_also_ends_the_stages_in_the_background(tmp_path):
    """One is under way, and has no result. The next does not begin."""
    ci = Checkout.create(tmp_path)
    waiting = ci.write("build/waiting.py", WAIT_FOR_CTRL_C)
    os.mkfifo(tmp_path / "build/begun")  # opening it waits for the other end
    hook = 'echo "$call" >>build/calls\n'
    hook += during("package", f"exec {sys.executable} {waiting}")
    hook += during("containers", f"read _ <build/begun; {CTRL_C}")

    assert ci.run(hook=hook).returncode == 130

    assert all(result.has_passed for result in ci.results().values())
    assert not {"package", "containers"} & ci.results().keys()
    assert "stage-released" not in (tmp_path / "build/calls").read_text()


def test_stages_that_end_together_keep_each_others_results(tmp_path, monkeypatch):
    """Each of them reads the file, and writes it again."""
    monkeypatch.setattr(stage_results, "ROOT", tmp_path)
    (tmp_path / ".ci").mkdir()
    names = [f"stage-{number}" for number in range(100)]
    results = [Result(name, True, 1, now(), None) for name in names]

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(partial(stage_results.record, stages=names), results))

    assert Checkout(tmp_path).stages_in_file() == names


def test_a_stage_that_no_longer_exists_loses_its_line(ci):
    """It is not due either, although it has failed."""
    ci.run("first", "third", failing="stage-third")
    ci.write("tests/stages.toml", SHORT_TABLE.replace(", third = {}", ""))

    assert "third" not in ci.run("due", "60", "--list").stdout
    ci.run("second")
    assert ci.stages_in_file() == ["first", "second"]


@pytest.mark.parametrize("how", ["--rebase", "--no-rebase"])
def test_the_results_of_two_work_trees_merge(ci, tmp_path, how):
    """There is no conflict, the later result counts, and the next run leaves one line for each."""
    ci.run("all")
    ci.commit()
    other = ci.clone(tmp_path / "other")
    for checkout, ended in [(ci, "2001-01-01T00:00:00Z"), (other, "2002-01-01T00:00:00Z")]:
        results = checkout.results()
        results["second"] = replace(results["second"], has_passed=checkout is ci, ended=ended)
        checkout.file.write_text(format_results(results.values()))
    ci.run("first", failing="stage-first")
    other.run("third", failing="stage-third")
    ci.commit()
    other.commit()

    other.git("pull", how, "--no-edit")
    assert other.stages_in_file().count("second") == 2
    other.run("setup")

    assert other.stages_in_file() == ALL
    assert [name for name, result in other.results().items() if result.has_passed] == ["setup"]


def test_a_line_that_cannot_be_read_is_no_result():
    """Conflict markers and a line that was cut off do not spoil the others."""
    result = Result("first", True, 5, "2001-01-01T00:00:00Z", None)
    text = f"<<<<<<< HEAD\n{format_results([result])}=======\nsecond passed 5\n"

    assert parse_results(text) == {"first": result}
