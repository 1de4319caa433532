"""Steering and following containers, with an engine whose answers the test gives."""

import threading
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from straybit.backends import BackendError, StillRunningError, clean_up_on_error
from straybit.backends.containers import leftovers
from straybit.backends.containers.containers import KILL_TIMEOUT_S, ONE_OFF, SERVICE, Containers
from straybit.backends.containers.details import ContainerSummary
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.followers import LogFollower
from straybit.backends.containers.leftovers import IN_USE
from straybit.backends.containers.owner import RUN
from straybit.backends.folders import cluster_folder
from straybit.backends.signals import interruption
from straybit.chaos.trial.starvation import StarvationWatch
from straybit.targets.reference.containers import ClusterContainers
from straybit.targets.reference.control import ControlError

NAME = "gossip-1"


class Stream:
    """A container's output: what was written so far, and whether there is more to come."""

    def __init__(self):
        self.chunks = []
        self.over = False
        self.error = None
        self.changed = threading.Condition()

    def write(self, *chunks, over=False, error=None):
        with self.changed:
            self.chunks += chunks
            self.over, self.error = over, error
            self.changed.notify_all()

    def __iter__(self):
        at = 0
        while True:
            with self.changed:
                self.changed.wait_for(
                    lambda at=at: len(self.chunks) > at or self.over or self.error, 30
                )
                if len(self.chunks) == at:
                    if self.error:
                        raise self.error
                    return
                chunk = self.chunks[at]
            at += 1
            yield chunk


class FakeApi:
    """The calls that containers need; the newest of `streams` is a container's log."""

    def __init__(self):
        self.streams = [Stream()]
        self.refuses = ""
        self.state = {"Running": True, "ExitCode": 0}

    def logs(self, id, stream, follow):
        return iter(self.streams[-1])

    def events(self, **_):
        return NoEvents()

    def inspect_container(self, id):
        return {"State": self.state}

    def __getattr__(self, name):
        def call(*_, **__):
            if self.refuses == name:
                raise EngineError(f"no {name}")

        return call


class NoEvents:
    """A stream of events that has none, until it is closed."""

    def __init__(self):
        self.closed = threading.Event()

    def __iter__(self):
        self.closed.wait(30)
        return iter(())

    def close(self):
        self.closed.set()


class FakeEngine:
    """One running container of one run."""

    def __init__(self):
        self.api = FakeApi()

    def ask(self, call, what):
        return call(self.api)

    def containers(self, label):
        labels = {RUN: "a-run", SERVICE: NAME, ONE_OFF: "False"}
        return [ContainerSummary(id="1", state="running", labels=labels)]

    inspect = Engine.inspect


@pytest.fixture
def engine():
    return FakeEngine()


@pytest.fixture
def exits():
    return []


@pytest.fixture
def gone_s():
    return KILL_TIMEOUT_S


@pytest.fixture
def containers(engine, exits, tmp_path, gone_s):
    """One container, followed."""
    made = ClusterContainers(
        engine, cluster_folder(tmp_path), SimpleNamespace(close=lambda: None), gone_s=gone_s
    )
    made.find()
    made.follow(exits.append)
    yield made
    for stream in engine.api.streams:
        stream.write(over=True)
    made.clean(keep=False)


def soon(check):
    """Poll until the condition holds, since it changes on another thread."""
    waiting = threading.Event()
    for _ in range(1000):
        if check():
            return True
        waiting.wait(0.01)
    return False


@pytest.mark.parametrize("gone_s", [0])
def test_a_log_that_ends_before_its_container_makes_no_verdict(engine, containers, exits):
    """A log that ends early is a host failure,
    since a flip would seem unnoticed without the log.
    """
    engine.api.streams[-1].write(error=OSError("connection reset"))
    assert soon(lambda: exits)
    assert [(exit.service, exit.host) for exit in exits] == [
        (NAME, "its log cannot be followed any more: connection reset")
    ]
    assert containers.running(NAME)


def test_a_log_ends_with_its_container(engine, containers, exits):
    """A log that ends when its container exits is not an error, whichever event arrives first."""
    engine.api.streams[-1].write(over=True)
    containers._handle_event("die", NAME, {"exitCode": "0"}, float("inf"))
    assert soon(lambda: not containers._followers[NAME]._thread.is_alive())
    assert [exit.status for exit in exits] == [0]


def test_a_log_continues_after_a_restart_without_repeating_lines(engine, tmp_path):
    """The engine gives the whole log again.

    Each line is written once, in order, though the first stream is slow.
    """
    log, errors = tmp_path / "log", tmp_path / "err"
    first, second = engine.api.streams[0], Stream()
    ended = []
    follower = LogFollower(engine, "1", log, errors)
    follower.follow(ended.append)
    first.write(b'{"n":1}\n')
    assert soon(lambda: log.read_bytes() == b'{"n":1}\n')
    engine.api.streams.append(second)
    second.write(b'{"n":1}\n{"n":2}\nwhat', b' else\n{"n":3}\n', over=True)
    follower.follow(ended.append)
    first.write(b'{"n":2}\n', over=True)
    follower.close(10)
    assert log.read_bytes() == b'{"n":1}\n{"n":2}\n{"n":3}\n'
    assert errors.read_bytes() == b"what else\n"
    assert ended == ["the stream ended"] * 2


@pytest.mark.parametrize(
    ("looked", "host"),
    [(True, "killed for memory"), (False, "another process killed it with SIGKILL")],
)
def test_a_killed_container_is_checked_for_out_of_memory(engine, containers, exits, looked, host):
    """A killed container is checked for an OOM kill,
    which some engines report late or not at all.
    """
    engine.api.state = {"Running": False, "ExitCode": 137, "OOMKilled": looked}
    containers._handle_event("die", NAME, {"exitCode": "137"}, float("inf"))
    assert [exit.host for exit in exits] == [host]


def test_an_exit_arrives_as_an_event_and_so_does_the_loss_of_the_engine(engine, exits):
    """The stream has one event, and then ends although nobody has closed it."""
    died = {"Action": "die", "Actor": {"ID": "1", "Attributes": {"exitCode": "3"}}, "timeNano": 0}
    engine.api.events = lambda **_: (event for event in [died])
    with closing(Containers(engine, RUN)) as containers:
        containers.on_exit = exits.append
        containers.find()
        containers.watch()
        assert soon(lambda: len(exits) == 2)
    assert [(exit.service, exit.status) for exit in exits] == [(NAME, 3), ("docker", -1)]


def test_all_nodes_stop_their_traffic_before_a_container_is_stopped(engine, containers):
    """A node that does not answer is stopped all the same,
    and one that does not run is not asked.
    """
    calls = []

    def stop():
        calls.append("stop")
        raise ControlError("no answer")

    def kill(_, signal_name):
        calls.append(signal_name)
        containers.died(NAME, 0, float("inf"))
        engine.api.streams[-1].write(over=True)

    engine.api.kill = kill
    containers.controls = dict.fromkeys((NAME, "gone"), SimpleNamespace(stop=stop))
    containers.end()
    assert calls == ["stop", "SIGTERM"]


def test_a_refused_pause_changes_nothing(engine, containers):
    """A container still counts as running if the engine refuses to pause it."""
    engine.api.refuses = "pause"
    with pytest.raises(EngineError):
        containers.pause(NAME)
    assert containers.running(NAME)


def test_a_refused_start_changes_nothing(engine, containers):
    """A container that the engine refuses to start still counts as ended,
    and no new exit is reported.
    """
    containers.expect_exit(NAME)
    containers._handle_event("die", NAME, {"exitCode": "0"}, float("inf"))
    engine.api.state, engine.api.refuses = {"Running": False, "ExitCode": 0}, "start"
    with pytest.raises(EngineError):
        containers.start(NAME)
    assert containers.ended(NAME) is not None
    assert containers.exits() == ()


def unremovable():
    """A cleanup that fails, and says what it leaves."""
    error = BackendError("the engine is silent; `straybit sweep` removes what is left")
    error.left = "containers of the run a-run"
    raise error


@pytest.mark.parametrize(
    "first", [BackendError("gossip-1 ended"), ControlError("gossip-1 is silent")]
)
def test_a_start_that_fails_is_reported_with_what_is_left_of_it(first):
    """A failed cleanup does not hide the first error."""
    with pytest.raises(
        BackendError, match="gossip-1 .* the engine is silent; `straybit sweep`"
    ) as failed:
        with clean_up_on_error(unremovable):
            raise first
    assert failed.value.left == "containers of the run a-run"


def test_an_interrupted_start_is_an_interruption_unless_something_is_left():
    """Ctrl-C is the cause of the error that names what is left,
    so that the last line can say both.
    """
    taken = []
    with pytest.raises(KeyboardInterrupt), clean_up_on_error(lambda: taken.append("all")):
        raise KeyboardInterrupt
    assert taken == ["all"]
    with (
        pytest.raises(BackendError, match="^KeyboardInterrupt; .*silent") as failed,
        clean_up_on_error(unremovable),
    ):
        raise KeyboardInterrupt
    assert interruption(failed.value) is not None


def test_containers_that_cannot_be_removed_are_named_by_their_label(engine, tmp_path):
    """The error says how to remove them later. A temporary folder is removed all the same."""

    def fail():
        raise EngineError("no Docker engine answers")

    home = cluster_folder(tmp_path / "home")
    containers = ClusterContainers(engine, home, SimpleNamespace(close=fail), is_temporary=True)
    with pytest.raises(
        BackendError, match=f"label {RUN}={containers.run}: `straybit sweep`"
    ) as failed:
        containers.clean(keep=False)
    assert failed.value.left == f"containers of the run {containers.run}"
    assert not home.exists()


@pytest.mark.parametrize(
    ("said", "fails", "attempts", "is_left"),
    [
        (IN_USE, 2, 3, False),
        (IN_USE, 99, leftovers.MAX_ATTEMPTS, True),
        (leftovers.BEING_REMOVED, 1, 2, False),
        ("no space left", 1, 1, True),
        ("not found", 1, 1, False),
    ],
)
def test_only_a_resource_that_is_busy_is_tried_again(
    engine, monkeypatch, said, fails, attempts, is_left
):
    """An engine may need a moment after the last container of a network is gone."""
    monkeypatch.setattr(leftovers._remove_one.retry, "sleep", lambda _: None)
    asked = []

    def remove_network(name):
        asked.append(name)
        if len(asked) <= fails:
            raise EngineError(said, said)

    engine.api.remove_network = remove_network
    errors = leftovers.remove(
        engine, leftovers.Leftover("a-run", "", False, networks=("a-run_cluster",))
    )
    assert (len(asked), errors) == (attempts, (said,) * is_left)


def test_a_removal_may_take_longer_than_other_calls(engine):
    """Otherwise a busy machine ends a suite that has passed with an error."""
    limits = []
    engine.api.remove_container = lambda *_, **__: limits.append(engine.api.timeout)
    leftovers.remove(engine, leftovers.Leftover("a-run", "", False, containers=("a",)))
    assert limits == [120]


def test_containers_without_their_own_network_are_removed_first_and_together(engine):
    """Only those that leave a network must take turns."""
    both = threading.Barrier(2, timeout=10)
    removed = []

    def remove_container(name, **_):
        if name != "a":
            both.wait()
        removed.append(name)

    engine.api.remove_container = remove_container
    run = leftovers.Leftover("a-run", "", False, containers=("a", "b", "c"), guests=("b", "c"))
    assert leftovers.remove(engine, run) == ()
    assert removed[2:] == ["a"]


@pytest.mark.parametrize(
    ("state", "is_blamed"),
    [
        ({}, True),
        ({"Running": False}, False),
        ({"Restarting": True}, False),
        ({"Paused": True}, False),
    ],
)
def test_the_engine_is_only_blamed_for_not_pausing_what_runs(engine, containers, state, is_blamed):
    """A container that has crashed, or was paused twice, is no reason to try a test again."""
    engine.api.refuses = "pause"
    engine.api.state |= state
    with pytest.raises(EngineError) as raised:
        containers.pause(NAME)
    invalid = StarvationWatch(MagicMock(), lambda: None).explain(raised.value)
    assert (invalid is not None) == is_blamed


def test_a_container_that_survives_a_kill_is_still_running(containers, monkeypatch):
    """The type of the error says so."""
    monkeypatch.setattr("straybit.backends.containers.containers.KILL_TIMEOUT_S", 0)
    with pytest.raises(StillRunningError):
        containers.kill(NAME)
