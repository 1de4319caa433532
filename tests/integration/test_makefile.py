"""How the Makefile chooses a backend and an architecture, with stand-ins for what it runs."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
STAND_IN = """\
#!/bin/sh
call="${0##*/} $*"
echo "$call" >>calls
case $call in
    "$FAILING"*) echo "$FAILING went wrong" >&2; exit 1 ;;
    "docker version"*) echo "$ENGINE" ;;
    "pip download"*) mkdir build/wheels/needed.new ;;
esac
"""


@pytest.fixture
def make(tmp_path):
    """Run make; return its result, and the commands that it ran. One of them may be `failing`."""
    shutil.copy(ROOT / "Makefile", tmp_path)
    for folder in ("harness", "nodes", "faults", ".venv/bin", "tests"):
        (tmp_path / folder).mkdir(parents=True)
    for folder in ("make", "tests/integration", "tests/clients"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    for file in ("pyproject.toml", "constraints.txt", "nodes/requirements.txt", ".venv/.ready"):
        (tmp_path / file).touch()
        os.utime(tmp_path / file, (1000, 1000))
    programs = tmp_path / ".venv/bin"
    for name in ("docker", "pip", "pytest", "straybit"):
        (programs / name).write_text(STAND_IN)
        (programs / name).chmod(0o755)

    def run(*words, failing="nothing", engine="amd64"):
        (tmp_path / "calls").write_text("")
        env = {"PATH": f"{programs}:{os.environ['PATH']}", "FAILING": failing, "ENGINE": engine}
        result = subprocess.run(
            ["make", *words], cwd=tmp_path, env=env, capture_output=True, text=True, check=False
        )
        return result, (tmp_path / "calls").read_text()

    return run


@pytest.mark.parametrize("failing", ["docker", "pip download", "docker build", "straybit doctor"])
def test_chaos_falls_back_to_processes_and_says_why(make, failing):
    """Any step before the tests may show that containers do not work."""
    result, calls = make("chaos", failing=failing)
    assert result.returncode == 0, result.stderr
    assert f"processes, because containers do not work:\n  {failing} went wrong" in result.stdout
    assert "--straybit-backend=process" in calls


def test_a_failed_test_causes_no_fallback(make):
    """The image is built once, the suite runs once, and make fails."""
    result, calls = make("chaos", failing="pytest")
    assert result.returncode == 2
    assert "--straybit-backend=docker" in calls
    assert (calls.count("docker build"), calls.count("--straybit-backend")) == (1, 1)


def test_a_named_backend_never_falls_back(make):
    """The error has advice for make."""
    result, calls = make("chaos", "BACKEND=docker", failing="docker")
    assert result.returncode == 2
    assert "use BACKEND=process" in result.stderr
    assert "--straybit-backend" not in calls


@pytest.mark.parametrize(("backend", "unused"), [("docker", "straybit"), ("process", "docker")])
def test_a_named_backend_is_not_checked_first(make, backend, unused):
    """The doctor does not run, and processes do not wait for an engine."""
    result, calls = make("chaos", f"BACKEND={backend}")
    assert result.returncode == 0, result.stderr
    assert unused not in [call.split()[0] for call in calls.splitlines()]


def test_wheels_follow_the_architecture_of_the_engine(make, tmp_path):
    """They are downloaded again if it changes, and only then."""
    assert "--platform=manylinux_2_28_x86_64" in make("image")[1]
    assert "pip download" not in make("image")[1]
    for name in ("options", "needed"):  # make 3.81 compares whole seconds
        os.utime(tmp_path / "build/wheels" / name, (2000, 2000))
    _, calls = make("image", engine="arm64")
    assert "--platform=manylinux_2_28_aarch64" in calls
    assert "--platform linux/arm64" in calls
