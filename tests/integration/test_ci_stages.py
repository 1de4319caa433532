"""The stages of .ci/run, with stand-ins for the programs that they call."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PROGRAMS = (
    ".ci/engine",
    ".ci/packages",
    ".venv/bin/make",
    ".venv/bin/python",
    "cache/uv/bin/uv",
)
STAND_IN = """\
#!/bin/sh
case "${0##*/} $*" in
    *"$FAILING"*) exit 1 ;;
    "make -s --eval"*) echo python ;;
esac
"""


@pytest.fixture
def ci(tmp_path):
    """Run .ci/run. Commands that contain the text `failing` fail."""
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    for name in PROGRAMS:
        program = tmp_path / name
        program.parent.mkdir(parents=True, exist_ok=True)
        program.write_text(STAND_IN)
        program.chmod(0o755)

    def run(*stages, failing="nothing"):
        env = {
            "PATH": f"{tmp_path / '.venv/bin'}:{os.defpath}",
            "HOME": str(tmp_path),
            "STRAYBIT_CACHE": str(tmp_path / "cache"),
            "FAILING": failing,
        }
        command = [tmp_path / ".ci/run", *stages]
        return subprocess.run(command, env=env, capture_output=True, text=True, check=False)

    return run


def stages_that(verdict, result):
    """Return the stages with this verdict in the summary."""
    summary = result.stdout.partition("== done")[2]
    return re.findall(rf"^{verdict} +(\S+)", summary, re.MULTILINE)


def test_every_stage_runs_once(ci):
    """A full run leaves out no stage, and begins with the chaos suite and the incidents."""
    result = ci("all")
    assert result.returncode == 0, result.stderr
    passed = stages_that("passed", result)
    assert passed[:3] == ["setup", "chaos", "incidents"]
    assert sorted(passed) == sorted(ci("--list").stdout.split())


def test_all_is_the_default_stages_and_then_the_long_ones(ci):
    """The two groups share only the setup."""
    default = stages_that("passed", ci())
    setup, *long = stages_that("passed", ci("long"))
    both = stages_that("passed", ci("all"))
    assert setup == "setup"
    assert sorted(both[: len(default)]) == sorted(default)
    assert sorted(both[len(default) :]) == sorted(long)
    assert {"chaos", "incidents", "real-nodes", "tests", "checks", "slow-tests"} <= set(default)


def test_the_list_of_long_tests_is_current():
    """Each line names tests that exist, and none those of the manual or of released versions."""
    for line in re.findall(r"^\w.*", (ROOT / "tests/long.txt").read_text(), re.MULTILINE):
        file, _, name = line.partition("::")
        path = ROOT / "tests" / file
        assert path.exists(), line
        assert not name or name in path.read_text(), line
        assert not line.startswith(("docs", "released"))


@pytest.mark.parametrize(
    ("command", "stage"), [("in-container", "other-engines"), ("make systems", "systems")]
)
def test_a_failed_command_fails_the_run(ci, command, stage):
    """A failure counts in the middle of a stage and in the background; later stages still run."""
    result = ci("all", failing=command)
    assert (result.returncode, stages_that("FAILED", result)) == (1, [stage])
    assert "lowest-alone" in stages_that("passed", result)


def test_stages_are_chosen_by_name(ci):
    """Only the named stage runs, and an unknown name is an error."""
    assert stages_that("passed", ci("tests")) == ["tests"]
    assert ci("no-such-stage").returncode == 2
