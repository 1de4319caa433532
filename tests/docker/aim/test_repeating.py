"""`replay` and `campaign` on links between groups."""

import os
import shlex
import subprocess
from pathlib import Path

import pytest

from straybit import BitFlip, Compose
from straybit.report.write import load_result
from straybit.search.campaign.store import read_campaign
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

REPLICAS = Path(__file__).with_name("compose.yaml")
BEACON = Path(__file__).with_name("beacon.yaml")


@pytest.fixture
def compose(docker_engine, monkeypatch, file):
    """Start the test's `file`, and return a function that runs `docker compose` on it."""
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-repeat-{os.getpid()}")

    def run(*words):
        subprocess.run(["docker", "compose", f"--file={file}", *words], check=True)

    try:
        run("up", "--wait")
        yield run
    finally:
        run("down", "--volumes", "--timeout=0")


@pytest.fixture
def replay(straybit, tmp_path):
    """Return a function that runs a replay command, and returns its trial."""

    def run(command):
        done = straybit(*shlex.split(command)[1:], "--out", tmp_path / "replay", timeout=200)
        trials = load_result(tmp_path / "replay").trials
        assert trials, done.stderr
        return trials[0]

    return run


def ignore_checksums(compose):
    for index in (1, 2):
        compose("exec", "-T", f"--index={index}", "node", "touch", "/tmp/careless")


@pytest.mark.parametrize("file", [REPLICAS])
def test_the_replay_command_works_after_roles_have_moved(compose, replay, file):
    """Only one replica sends the news, and for the replay it is the other one."""
    compose("exec", "-T", "--index=1", "node", "touch", "/tmp/rare")
    flip = BitFlip("peers:peers", value="rare news")
    with start_target(Compose(file)) as system, system.trial(flip) as trial:
        trial.expect_detected(by="crc", within_s=20)
    compose("exec", "-T", "--index=1", "node", "rm", "/tmp/rare")
    compose("exec", "-T", "--index=2", "node", "touch", "/tmp/rare")

    repeated = replay(trial.record.replay)
    assert trial.record.receipts[0].link.startswith("node#1:node#2")
    assert repeated.receipts[0].link.startswith("node#2:node#1")
    assert repeated.detected_by == ("crc",)


@pytest.mark.parametrize("file", [REPLICAS])
def test_a_replay_has_the_workload_and_its_ledger(compose, replay, file):
    """Nothing else would write, or notice the wrong value."""
    ignore_checksums(compose)
    flip = BitFlip("peers:peers", write=True)
    command = shlex.join(["straybit", "replay", str(flip), "--target", str(file)])
    trial = replay(command)
    assert (trial.outcome, trial.replay.startswith(command)) == ("SILENT", True)


@pytest.mark.parametrize("file", [REPLICAS])
def test_a_campaign_provokes_the_writes_of_a_group(compose, straybit, replay, file, tmp_path):
    """Only a write uses that port, so the replay command must provoke one, too."""
    options = ["--provoke=traffic", "--stop-at=DETECTED", "--time=90s", "--out", tmp_path / "map"]
    done = straybit("campaign", file, "--census=peers:peers..7003/up/data", *options, timeout=400)
    assert "1 DETECTED" in done.stdout, done.stdout + done.stderr
    store = read_campaign(tmp_path / "map")
    control, *_, last = store.trials()
    assert (store.plan.message.length, control.kind) == (308, "control")
    assert replay(last.replay).detected_by == ("crc",)


@pytest.mark.parametrize("file", [BEACON])
def test_a_campaign_on_datagrams_stops_at_lasting_damage(compose, straybit, file, tmp_path):
    """It passes over the heartbeats, and calls no bit harmless because the alarm is on already."""
    message = "beacon:watcher..udp7000/up/datagram"
    done = straybit("campaign", file, "--census", message, "--out", tmp_path, timeout=400)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "stopped: watcher still holds a wrong line" in done.stdout
    faults = [trial for trial in read_campaign(tmp_path).trials() if trial.kind == "fault"]
    assert [trial.outcome for trial in faults] == ["SILENT"]
