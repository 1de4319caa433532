"""The findings that docs/by-hand.md repeats without straybit."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.fetched

ROOT = Path(__file__).parents[2]
ROWS = re.findall(r"^\| (.*) \| `(bash .*)` \| `(.*)` \|$", (ROOT / "docs/by-hand.md").read_text(), re.MULTILINE)
ISOLATED = "import os, sys, straybit.systems.isolation as it; it.isolate(); os.execvp('unshare', sys.argv[1:])"


def run(command):
    """Run the script in its own network namespace, where its ports are free, and not as root."""
    words = [sys.executable, "-c", ISOLATED, "unshare", "--map-user=65534", "--map-group=65534", "sh", "-c", command]
    ended = subprocess.run(words, cwd=ROOT / "examples/by_hand", capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


@pytest.mark.parametrize(("command", "printed"), [pytest.param(*row[1:], id=row[0]) for row in ROWS])
def test_a_finding_needs_no_straybit(command, printed):
    assert printed in run(command)


@pytest.mark.parametrize("script", ["postgres.sh", "etcd.sh", "nats.sh", "valkey.sh", "s3.sh"])
def test_without_a_flip_there_is_none(script):
    output = run(f"bash {script} no-such-text 0")
    assert "19.99" in output
    assert [printed in output for _, command, printed in ROWS if script in command] == [False] * 3
