"""Two quick pairs of `make recall`, with real packages."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(900)]

RUN = Path(__file__).parents[4] / "benchmarks/recall/run.py"


@pytest.mark.parametrize(
    ("pair", "fault"),
    [("urllib3-accepts-short-body", "reply cut"), ("aiohttp-retries-rest-of-file", "upload cut")],
)
def test_a_published_bug_is_told_from_its_fix(tmp_path, pair, fault):
    """Only the affected version stores half a file and reports success."""
    command = [sys.executable, RUN, pair, "--only", fault, "--work", tmp_path, "--jobs=2"]
    done = subprocess.run(command, check=False)
    assert done.returncode == 0, [log.read_text() for log in tmp_path.glob(f"{pair}/*/log")]
