"""The tests of a description run side by side, each on its own copy."""

import json
import os
import signal
import subprocess

import pytest
from outside import eventually, leftovers

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

LOSETUP = "losetup --list --raw --noheadings --output=NAME,BACK-INO"
"""Each image has its own inode, although devices are used again."""
HEAD = """
import json, os, pathlib, pytest, subprocess
from straybit import Kill, PowerLoss, Restart
from straybit.backends.clock import LIVE

def note(name, **facts):
    with open("events", "a") as file:
        print(json.dumps({"name": name, **facts}), file=file)
    pathlib.Path(name).touch()

def await_note(name):
    assert LIVE.wait_until(pathlib.Path(name).exists, 120)

@pytest.fixture(autouse=True)
def note_disk(cluster):
    device = cluster.exec("db", "df --output=source /data").split()[-1]
    subprocess.run(f"{LOSETUP} {device} >>disks", shell=True, check=True)
"""
TOGETHER = """
def meet(cluster, name, other):
    volumes = subprocess.check_output("docker volume ls --quiet", shell=True, text=True).split()
    seen = cluster.exec("db", "redis-cli get a").strip()
    note(name, copy=os.environ["COMPOSE_PROJECT_NAME"], volumes=volumes, seen=seen)
    await_note(other)

def test_first(cluster):
    meet(cluster, "first", "second")
    with cluster.trial(PowerLoss("db")) as trial:
        trial.watch(1)

def test_second(cluster):
    meet(cluster, "second", "first")
    with cluster.trial(Kill("db")) as trial:
        trial.watch(1)
"""
LATE = """
def test_late(cluster):
    is_first = not os.path.exists("late")
    note("late" if is_first else "again")
    await_note("busy")
    try:
        with cluster.trial(Kill("db")) as trial:
            trial.watch(2)
        trial.expect_recovered(within_s=0.01 if is_first else 30)
    finally:
        pathlib.Path("judged").touch()

def test_lossy(cluster):
    spin = "while [ ! -e judged ]; do :; done"
    loads = [subprocess.Popen(spin, shell=True) for _ in range(os.cpu_count())]
    note("busy")
    try:
        with cluster.trial(PowerLoss("db")) as trial:
            trial.watch(1)
        trial.expect_recovered(within_s=0.01)
    finally:
        [load.wait() for load in loads]
        note("lost")
"""
FULL = """
def test_full(cluster):
    with cluster.trial(Restart("db")):
        cluster.exec("db", "fallocate -l 1000G /data/large; true")
"""
ENDLESS = """
def test_first(cluster):
    note("first", pid=os.getpid())
    await_note("released")

def test_second(cluster):
    note("second")
    await_note("released")
"""


@pytest.fixture
def suite(project):
    """Returns a function that writes tests beside a running Redis, and returns their command."""
    db = {
        "image": "redis:7-alpine",
        "command": "redis-server --protected-mode no --dir /data --appendonly yes --appendfsync no",
        "volumes": ["db:/data"],
        "healthcheck": {"test": "redis-cli ping", "interval": "1s"},
    }
    description = {"copy": True, "stores": {"db": {"kind": "redis", "nodes": ["db"], "rate": 100}}}
    project.write({"db": db}, volumes={"db": {}}, **{"x-straybit": description})
    project.run("docker compose up --wait")
    project.run("docker compose exec -T db redis-cli set a precious")

    def write(tests):
        (project.folder / "test_it.py").write_text(f"{LOSETUP=}\n{HEAD}{tests}")
        return "pytest -n2 --straybit-target=compose.yaml --straybit-report=report"

    yield write
    disks = set((project.folder / "disks").read_text().splitlines())
    assert disks
    eventually(lambda: not leftovers(project) and disks.isdisjoint(loop_devices()), 60)


def loop_devices():
    return subprocess.check_output(LOSETUP.split(), text=True).splitlines()


def events_in(project):
    return list(map(json.loads, (project.folder / "events").read_text().splitlines()))


def test_two_tests_run_at_once_and_share_one_seed_and_one_report(project, suite):
    """Each copy is on a private disk before any fault, so no container is restarted for that."""
    output = project.run(suite(TOGETHER), exit_codes=[1])
    assert not leftovers(project)

    first, second = events_in(project)
    assert first["copy"] != second["copy"]
    assert sum(f"{project.name}-seed-" in volume for volume in second["volumes"]) == 1
    assert first["seen"] == second["seen"] == "precious"
    assert "Restarting" not in output

    assert output.count("SYS_ADMIN") == 1
    assert output.index("test_first: After the power failure") < output.index("FAILURES")
    rows = [line.split()[:2] for line in output.splitlines() if line[:7] in ("passed ", "failed ")]
    assert rows == [["failed", "first"], ["passed", "second"]]
    result = json.loads((project.folder / "report" / "result.json").read_text())
    assert [test["status"] for test in result["tests"]] == ["failed", "passed"]


def test_a_missed_limit_runs_again_alone_but_lost_data_counts(project, suite):
    """The second attempt waits for the end of the other test."""
    output = project.run(suite(LATE), exit_codes=[1])

    assert [event["name"] for event in events_in(project)] == ["late", "busy", "lost", "again"]
    assert "test_late has no verdict: other tests ran at the same time" in output
    assert output.count("It runs once more, alone.") == 1
    assert "1 failed, 1 passed" in output


@pytest.mark.parametrize("victim", ["worker", "controller", "SIGTERM", "Ctrl-C"])
def test_nothing_is_left_after_a_kill(project, suite, victim):
    """The fixture waits for the guardians, which a run that ends in order does not need."""
    command = suite(ENDLESS).split()
    with subprocess.Popen(command, cwd=project.folder, start_new_session=True) as run:
        eventually((project.folder / "second").exists, 120)
        if victim == "worker":
            os.kill(events_in(project)[0]["pid"], signal.SIGKILL)
            (project.folder / "released").touch()
        elif victim == "Ctrl-C":
            os.killpg(run.pid, signal.SIGINT)
        else:
            run.send_signal(signal.SIGKILL if victim == "controller" else signal.SIGTERM)
        run.wait(60)
    codes = {"worker": 1, "controller": -signal.SIGKILL, "SIGTERM": -signal.SIGTERM, "Ctrl-C": 2}
    assert run.returncode == codes[victim]
    if victim in ("SIGTERM", "Ctrl-C"):
        assert not leftovers(project)


def test_a_private_disk_that_runs_full_takes_the_verdict(project, suite):
    """The user's own disk has more room."""
    output = project.run(suite(FULL), exit_codes=[1])
    assert "the private disk of db is full, although no fault has filled it" in output
    assert "1 error" in output
