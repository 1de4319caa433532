"""A campaign that is killed repeatedly has the same result as one that is not."""

import random
import signal
import subprocess
import sys

import pytest

from straybit.backends.clock import LIVE
from straybit.search.campaign.store import journal_paths, read_campaign

pytestmark = pytest.mark.proof

KILLS = 10
PLAN = (
    "--census",
    "gossip-1:gossip-2/state",
    "--field",
    "version",
    "--field",
    "load",
    "--defences",
    "none",
)


def straybit(*words):
    command = [sys.executable, "-c", "from straybit.cli import main; main()", *words]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def lines(folder):
    return sum(path.read_bytes().count(b'"event":"trial"') for path in journal_paths(folder))


def test_ten_kills_change_no_row(tmp_path):
    """With a SIGKILL every few trials, nothing is lost or played twice,
    and the journals have every trial.
    """
    alone, killed = tmp_path / "alone", tmp_path / "killed"
    first = straybit("campaign", *PLAN, "--out", str(alone))
    assert b"dangerous" in first.communicate(timeout=120)[0]
    rng = random.Random(7)
    begin = [*PLAN, "--out", str(killed)]
    for _ in range(KILLS):
        before = lines(killed)
        wanted = before + rng.randint(1, 14)
        process = straybit("campaign", *begin)
        assert LIVE.wait_until(lambda: lines(killed) >= wanted, 60, every_s=0.005)  # noqa: B023 - asked at once
        process.send_signal(signal.SIGKILL)
        process.communicate(timeout=30)
        begin = ["--resume", str(killed)]
    last = straybit("campaign", *begin)
    said = last.communicate(timeout=120)[0].decode()
    assert last.returncode == 1, said
    trials = read_campaign(alone).trials()
    assert read_campaign(killed).trials() == trials
    assert lines(killed) == len(trials) == 176


def test_a_campaign_killed_before_its_first_trial_says_what_to_do(tmp_path):
    """An empty folder is not a campaign yet."""
    process = straybit("campaign", "--resume", str(tmp_path))
    said = process.communicate(timeout=60)[0].decode()
    assert process.returncode == 2
    assert "has no journal of a campaign" in said.splitlines()[-1]
