"""The findings that examples/by_hand/README.md repeats without straybit."""

import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

pytestmark = pytest.mark.fetched

ROOT = Path(__file__).parents[2]
ROWS = re.findall(
    r"^\| .* \| `(bash .*)` \| `(.*)` \|$",
    (ROOT / "examples/by_hand/README.md").read_text(),
    re.MULTILINE,
)
ISOLATED = (
    "import os, sys, straybit.search.systems.isolation as it; it.isolate(); "
    "os.execvp('unshare', sys.argv[1:])"
)
AT_A_TIME = {"postgres.sh": 1, "etcd.sh": 4, "nats.sh": 4, "valkey.sh": 4, "s3.sh": 1}
"""Scripts that mostly wait, for an election or for heartbeats, run side by side."""


@pytest.fixture(autouse=True)
def initdb_once(programs, tmp_path, monkeypatch):
    """Let later calls of initdb copy the folder of the first call,
    which takes a fraction of the time.
    """
    wrapper, first = tmp_path / "initdb", tmp_path / "first"
    wrapper.write_text(
        f'#!/bin/bash\n[ -d {first} ] || {shutil.which("initdb")} "${{@:1:$#-1}}" {first}\n'
        f'cp -a {first} "${{@: -1}}"\n'
    )
    wrapper.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")


def run(command):
    """Run the script in its own network namespace, where its ports are free, and not as root."""
    words = [
        sys.executable,
        "-c",
        ISOLATED,
        "unshare",
        "--map-user=65534",
        "--map-group=65534",
        "sh",
        "-c",
        command,
    ]
    ended = subprocess.run(
        words, cwd=ROOT / "examples/by_hand", capture_output=True, text=True, check=False
    )
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


@pytest.mark.parametrize("script", AT_A_TIME)
def test_each_finding_appears_with_its_flip_and_not_without(script):
    """Each of a script's three rows prints what the page says,
    and a run without a flip prints none of that.
    """
    rows = {command: printed for command, printed in ROWS if script in command}
    with ThreadPoolExecutor(AT_A_TIME[script]) as pool:
        unharmed, *outputs = pool.map(run, [f"bash {script} no-such-text 0", *rows])
    for (command, printed), output in zip(rows.items(), outputs, strict=True):
        assert printed in output, command
    assert "19.99" in unharmed
    assert [printed in unharmed for printed in rows.values()] == [False] * 3


def test_every_row_is_run():
    """The page uses no other scripts than those above."""
    assert {command.split()[1] for command, _ in ROWS} == {*AT_A_TIME}
