"""Executors play every trial once, even if workers die."""

import json
import multiprocessing
import socket
import subprocess
import sys
from contextlib import closing, contextmanager, suppress

import pytest
from lanes_samples import Deadly, Idle

from straybit.backends.clock import LIVE
from straybit.search.campaign import executors
from straybit.search.campaign.executors import Dask, ExecutorError, InlineLane, ProcessLanes
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.spec import Setup, TrialSpec

STARTED_S = 30.0
FLIP = "1/gossip-1:gossip-2/up/state/0/gossip-3.version/{bit}"
SPECS = [
    TrialSpec(id=f"abcdef-{n}", flips=(FLIP.format(bit=n),), setup=Setup(rounds=1))
    for n in range(24)
]


def outcomes(played):
    return {trial.id: trial for *_, trial in played}


@pytest.fixture(scope="module")
def alone():
    """Every spec, played in this process."""
    lanes = InlineLane(Player)
    found = outcomes(lanes.run("sim", SPECS))
    lanes.close()
    return found


def test_lanes_change_nothing(alone):
    """Two processes give exactly the same records as one, and play each trial once."""
    others, lanes = {*multiprocessing.active_children()}, ProcessLanes(Player, 2)
    try:
        played = list(lanes.run("sim", SPECS))
        assert 1 <= len({*multiprocessing.active_children()} - others) <= 2
    finally:
        lanes.close()
    assert len(played) == len(SPECS)
    assert outcomes(played) == alone


def idle(specs):
    """The records that `Idle` returns."""
    return outcomes(Idle().attempts("sim", spec) for spec in specs)


@pytest.mark.slow
def test_a_worker_that_dies_takes_no_trial_with_it():
    """After a SIGKILL, every trial is played once,
    even if the pool breaks before the next one is submitted.
    """
    others, lanes = {*multiprocessing.active_children()}, ProcessLanes(Idle, 2)
    played = []

    def kill_a_worker_after_three(attempts):
        played.append(attempts)
        if len(played) == 3:
            ({*multiprocessing.active_children()} - others).pop().kill()
            assert LIVE.wait_until(
                lambda: {*multiprocessing.active_children()} <= others, STARTED_S
            )

    try:
        lanes.run("sim", SPECS, on_result=kill_a_worker_after_three)
    finally:
        lanes.close()
    assert len(played) == len(SPECS)
    assert outcomes(played) == idle(SPECS)


@pytest.mark.slow
def test_a_trial_that_kills_its_workers_is_invalid_and_the_others_are_not():
    """The trial is identified by playing the suspects one at a time,
    and is given up after three deaths.
    """
    lanes = ProcessLanes(Deadly, 2)
    try:
        found = outcomes(lanes.run("sim", SPECS[:8]))
    finally:
        lanes.close()
    killer = found.pop("abcdef-5")
    assert (str(killer.outcome), killer.why) == (
        "INVALID",
        "the host failed: 3 workers died during this trial",
    )
    assert found == idle(spec for spec in SPECS[:8] if spec.id != "abcdef-5")


def test_what_a_trial_raises_reaches_the_caller():
    """The error for an impossible flip reaches the caller."""
    wrong = TrialSpec(id="abcdef-0", flips=("1/gossip-1:gossip-2/up/state/0",))
    lanes = InlineLane(Player)
    with pytest.raises(ValueError, match="needs KIND"):
        lanes.run("sim", [wrong])


# A real Dask cluster on loopback: a scheduler and its workers, each a process of its own.


@contextmanager
def _dask(program, place, *words):
    """Run a scheduler or a worker; `place` is the file with the scheduler's address."""
    command = [
        sys.executable,
        "-m",
        f"distributed.cli.dask_{program}",
        "--host",
        "127.0.0.1",
        "--no-dashboard",
    ]
    command += ["--scheduler-file", str(place), *words]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def _worker(place):
    return _dask(
        "worker", place, "--no-nanny", "--nthreads", "1", "--local-directory", str(place.parent)
    )


@pytest.fixture(scope="module")
def place(tmp_path_factory):
    """The file with the address of a scheduler that has one worker."""
    place = tmp_path_factory.mktemp("dask") / "scheduler.json"
    with _dask("scheduler", place, "--port", "0"), _worker(place):
        yield place


def _address(place):
    """The scheduler's address, once it has written it."""
    found = []

    def there():
        with suppress(OSError, ValueError, KeyError):
            found.append(json.loads(place.read_text())["address"])
        return bool(found)

    assert LIVE.wait_until(there, STARTED_S), "the scheduler did not start"
    return found[0]


def _with_workers(address, count):
    """Lanes on that cluster, once so many workers are there."""
    found = []

    def there():
        with suppress(ExecutorError):
            found.append(Dask(Player, address))
            return found[-1].lanes >= count
        return False

    assert LIVE.wait_until(there, STARTED_S, every_s=0.2), "the workers did not come"
    for lanes in found[:-1]:
        lanes.close()
    return found[-1]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # from Dask's dependencies
def test_a_dask_cluster_that_loses_a_worker_plays_every_trial_once(place, alone):
    """If one of two workers is killed, every trial ends as in one process,
    and none counts twice.
    """
    played = []
    with _worker(place) as second, closing(_with_workers(_address(place), 2)) as lanes:

        def kill_a_worker_after_four(attempts):
            played.append(attempts)
            if len(played) == 4:
                second.kill()

        lanes.run("sim", SPECS, on_result=kill_a_worker_after_four)
    assert sorted(trial.id for *_, trial in played) == sorted(alone)
    assert outcomes(played) == alone


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_a_worker_with_another_straybit_is_refused(place, monkeypatch):
    """The line names the worker and both versions."""
    address = _address(place)
    _with_workers(address, 1).close()
    monkeypatch.setattr(executors, "version", lambda _: "0.0.1")
    with pytest.raises(
        ExecutorError, match=r"Dask worker tcp://127\.0\.0\.1:\d+ has (no )?straybit"
    ):
        Dask(Player, address)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_a_scheduler_that_is_not_there_is_one_line():
    """If nothing listens, the error has the address and says how to start a scheduler."""
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))  # and does not listen
        address = f"tcp://127.0.0.1:{taken.getsockname()[1]}"
        with pytest.raises(
            ExecutorError, match=f"no Dask scheduler answers at {address} .* 0.5 s.*starts one"
        ):
            Dask(Player, address, connect_s=0.5)
