"""The stages of .ci/run, with stand-ins for the programs that they call."""

import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from stages import ROOT, Stages

pytestmark = pytest.mark.slow

STAND_INS = (".ci/engine", ".ci/packages", ".venv/bin/make", ".venv/bin/python", "cache/uv/bin/uv")
STAND_IN = f"""\
#!/bin/sh
call="${{0##*/}} $*"
case $call in
    *"$FAILING"*) exit 1 ;;
    *"$INTERRUPTED"*) kill -TERM 0 ;;
    "make -s --eval"*) echo {sys.executable} ;;
    *) echo "called: $call" ;;
esac
"""
STAGES = Stages.load()
DEFAULT = ["chaos", "incidents", "demo", "tests", "checks", "released", "containers"]


class Checkout:
    """A repository with only the files of CI."""

    def __init__(self, folder: Path):
        self.folder = folder
        shutil.copytree(ROOT / ".ci", folder / ".ci")
        for name in (".gitignore", "tests/stages.toml", "tests/support/stages.py"):
            self.write(name, (ROOT / name).read_text())
        for store in STAGES.stores.names:
            self.write(f"tests/stores/{store}/test_live.py")
        for name in STAND_INS:
            self.write(name, STAND_IN).chmod(0o755)
        self.git("init")
        self.commit()

    def write(self, name, text="changed"):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def git(self, *words):
        env = {"PATH": os.environ["PATH"], "HOME": str(self.folder)}
        author = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        subprocess.run(["git", *author, *words], cwd=self.folder, env=env, check=True)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=change")

    def run(self, *words, failing="nothing", interrupted="nothing"):
        """Run .ci/run. A command that contains one of these texts fails, or ends the run."""
        env = {
            "PATH": f"{self.folder / '.venv/bin'}:{os.defpath}",
            "HOME": str(self.folder),
            "STRAYBIT_CACHE": str(self.folder / "cache"),
            "FAILING": failing,
            "INTERRUPTED": interrupted,
        }
        return subprocess.run(
            [self.folder / ".ci/run", *words],
            env=env,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            check=False,
        )


@pytest.fixture
def ci(tmp_path):
    return Checkout(tmp_path)


def stages_that(verdict, result):
    """Return the stages with this verdict in the summary."""
    summary = result.stdout.partition("== done")[2]
    return re.findall(rf"^{verdict} +(\S+)", summary, re.MULTILINE)


def started(result):
    """Return the output of each stage that ran, by its name."""
    parts = re.split(r"^== (\S+) .*", result.stdout.partition("== done")[0], flags=re.MULTILINE)
    return dict(zip(parts[1::2], parts[2::2], strict=True))


def test_all_runs_every_stage_and_its_tests(ci):
    """Each stage calls a program, and those in containers get an engine."""
    result = ci.run("all")

    assert result.returncode == 0, result.stdout
    assert stages_that("passed", result) == list(STAGES.by_name) == ci.run("--list").stdout.split()
    own_targets = {"tests": "make test ", "conformance": "make conformance "}
    for name, output in started(result).items():
        stage = STAGES.by_name[name]
        if stage.tests:
            assert own_targets.get(name, f" stage-{name} ") in output
        else:
            assert f"\nstage_{name}() " in (ROOT / ".ci/run").read_text()
        if "docker" in stage.kinds:
            assert "called: engine " in output


def test_the_default_run_begins_with_the_chaos_suite_and_the_incidents(ci):
    """Its stages are the first ones of the table, up to that of containers."""
    passed = stages_that("passed", ci.run())
    names = list(STAGES.by_name)

    assert passed[:3] == ["setup", "chaos", "incidents"]
    assert set(DEFAULT) <= set(passed) == set(names[: names.index("containers") + 1])


@pytest.mark.parametrize(("stage", "target"), [("demo", "demo"), ("tests", "test")])
def test_the_commands_of_the_readme_get_a_new_environment(ci, stage, target):
    """The packages and programs of other stages would hide a missing dependency."""
    leftover = ci.write(".venv-readme/.dev")
    ci.write(".venv/bin/rclone").chmod(0o755)
    ci.write(".venv/bin/make", STAND_IN + "command -v rclone >&2\ncommand -v sh >&2\n")

    _, _, output = ci.run(stage).stdout.partition(f"called: make {target} ")

    assert "VENV=.venv-readme" in output
    assert not leftover.exists()
    assert "/sh" in output
    assert "/rclone" not in output


@pytest.mark.parametrize(
    ("words", "command", "stage"),
    [
        (["other-engines", "containers"], "in-container", "other-engines"),
        ([], "stage-package", "package"),
    ],
)
def test_a_failed_command_fails_the_run(ci, words, command, stage):
    """A failure counts in the middle of a stage and in the background; later stages still run."""
    result = ci.run(*words, failing=command)

    assert (result.returncode, stages_that("FAILED", result)) == (1, [stage])
    assert "containers" in stages_that("passed", result)


def test_all_continues_an_interrupted_run(ci):
    """It repeats the stage that failed and the one that was interrupted, and none that passed."""
    first = ci.run("all", failing="make chaos-real", interrupted="make test ")
    assert first.returncode == -signal.SIGTERM

    second = ci.run("all")

    assert second.returncode == 0
    assert list(started(second))[:3] == ["setup", "real-nodes", "tests"]
    assert stages_that("passed", second) == list(STAGES.by_name)
    assert re.search(r"^passed +chaos .* in an earlier run$", second.stdout, re.MULTILINE)


@pytest.mark.parametrize("change", ["commit", "edit", "undone edit", "later failure"])
def test_a_pass_only_counts_for_its_commit(ci, change):
    """A stage that passed on other files, or has failed since, runs again."""
    if change == "undone edit":
        edit = ci.write("edited")
    ci.run("chaos")
    if change == "undone edit":
        edit.unlink()
    elif change == "commit":
        ci.commit()
    elif change == "edit":
        ci.write("edited")
    else:
        ci.run("chaos", failing="make chaos")

    assert "chaos" in started(ci.run("all", interrupted="stage-incidents"))


def test_touched_prints_and_runs_the_affected_stages(ci):
    """Committed changes count, and so do new files."""
    ci.write("tests/docker/attach/test_cuts.py")
    ci.commit()
    ci.write("tests/oracle/test_new.py")
    expected = STAGES.affected_by(["tests/docker/attach/test_cuts.py", "tests/oracle/test_new.py"])
    assert {"docker-attach", "oracle"} <= set(expected)
    assert "docker-rot" not in expected

    listed = ci.run("touched", "HEAD~", "--list")
    result = ci.run("touched", "HEAD~")

    assert listed.stdout.endswith("can affect these stages:\n" + "\n".join(expected) + "\n")
    assert not started(listed)
    assert list(started(result)) == ["setup", *expected]


def test_without_a_change_nothing_is_touched(ci):
    """That is no error."""
    result = ci.run("touched", "HEAD")

    assert (result.returncode, started(result)) == (0, {})
    assert result.stdout.endswith("none\n")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["no-such-stage"], 'There is no stage "no-such-stage"'),
        (["touched"], "Usage: .ci/run touched COMMIT"),
        (["touched", "no-such-commit"], "Cannot compare the tree with no-such-commit"),
        (["all", "tests"], "Usage: .ci/run all"),
    ],
)
def test_wrong_arguments_run_nothing(ci, words, message):
    """The message names the mistake."""
    result = ci.run(*words)

    assert (result.returncode, started(result)) == (2, {})
    assert message in result.stdout
