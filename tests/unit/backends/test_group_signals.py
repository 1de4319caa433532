"""Several containers are killed or paused at one instant, or not at all."""

import threading
import time

import pytest

from straybit.backends import StillRunningError
from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers
from straybit.backends.containers.details import ContainerDetails, ContainerState, ContainerSummary
from straybit.backends.containers.engine import EngineError

NAMES = ("a", "b", "c")
TIMEOUT_S = 10


class GroupEngine:
    """Answers a pause or a kill only when it has got one for every container."""

    def __init__(self):
        self.calls = []
        self.frozen = set()
        self.unfreezable = set()
        self.on_kill = lambda id: None
        self.together = threading.Barrier(len(NAMES), timeout=TIMEOUT_S)

    def ask(self, call, what):
        return call(self)

    def containers(self, label):
        return [ContainerSummary(id=id, labels={SERVICE: id, ONE_OFF: "False"}) for id in NAMES]

    def inspect(self, id, what):
        return ContainerDetails(state=ContainerState(running=True, paused=id in self.frozen))

    def pause(self, id):
        self.together.wait()
        self.calls.append("pause")
        if id in self.unfreezable:
            raise EngineError("unable to freeze")
        self.frozen.add(id)

    def unpause(self, id):
        self.frozen.remove(id)

    def kill(self, id, signal_name):
        self.together.wait()
        self.calls.append("kill")
        self.on_kill(id)


@pytest.fixture
def engine():
    return GroupEngine()


@pytest.fixture
def containers(engine):
    containers = Containers(engine, "")
    containers.find()
    engine.on_kill = lambda id: containers.died(id, -9, time.monotonic())
    return containers


def test_all_are_frozen_before_the_first_is_killed(engine, containers):
    """No exit counts as unexpected."""
    containers.kill(*NAMES)
    assert engine.calls == ["pause"] * 3 + ["kill"] * 3
    assert all(map(containers.ended, NAMES))
    assert containers.exits() == ()


def test_one_container_is_not_frozen_first(engine, containers):
    """That would only take time."""
    engine.together = threading.Barrier(1)
    containers.kill("a")
    assert engine.calls == ["kill"]


@pytest.mark.parametrize("method", ["kill", "pause"])
def test_all_keep_running_if_one_cannot_be_frozen(engine, containers, method):
    """It would outlive the others."""
    engine.unfreezable = {"b"}
    with pytest.raises(StillRunningError, match="unable to freeze"):
        getattr(containers, method)(*NAMES)
    assert "kill" not in engine.calls
    assert not engine.frozen
    assert all(map(containers.running, NAMES))


def test_an_engine_that_cannot_pause_still_kills(engine, containers):
    """Without cgroups, a rootless engine has no freezer."""
    engine.unfreezable = set(NAMES)
    containers.kill(*NAMES)
    assert all(map(containers.ended, NAMES))
