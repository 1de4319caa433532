"""A store that flushes on a timer loses writes only if all of its nodes die at one instant."""

import math

import pytest

from straybit import Kill, Step, Storm, TrialFailed

from .memory import NODES, as_workload

GROUP = "eu"
EXIT_WAIT_S = 0.6
"""How long a kill takes to return, as on a busy Docker engine."""


class ReplicatedLog:
    """A `Client`. Every node must take a write, and flushes its log every `flush_every_s`."""

    def __init__(self, cluster, flush_every_s):
        self._cluster = cluster
        self._flush_every_s = flush_every_s
        self._log = []
        self._flushed_until = {}

    def write(self, key, value):
        self._await_answer()
        self._log.append((self._cluster.clock.now(), key, value))

    def read(self, keys):
        self._await_answer()
        return {key: value for _, key, value in self._log}

    def _await_answer(self):
        self._cluster.clock.pause(0.001)
        if not all(map(self._cluster.in_service, NODES)):
            raise ConnectionRefusedError("a node is down")

    def crash(self, node):
        """After the last death, only what some node has flushed remains."""
        now = self._cluster.clock.now()
        unflushed_s = math.fmod(now, self._flush_every_s) if self._flush_every_s else 0
        self._flushed_until[node] = now - unflushed_s
        if len(self._flushed_until) == len(NODES):
            latest = max(self._flushed_until.values())
            self._log = [entry for entry in self._log if entry[0] <= latest]
            self._flushed_until.clear()


@pytest.fixture
def plant(simulated, monkeypatch):
    """Return a function that gives the nodes a store, for use in a `with` block."""
    kill = simulated._services.kill

    def with_store(flush_every_s):
        store = ReplicatedLog(simulated, flush_every_s)

        def kill_and_wait(*names):
            kill(*names)
            for name in names:
                store.crash(name)
            simulated.clock.pause(EXIT_WAIT_S)

        monkeypatch.setattr(simulated._services, "kill", kill_and_wait)
        return as_workload(simulated, [store] * len(NODES))

    return with_store


def play(cluster, *plan):
    with cluster.trial(*plan) as trial:
        pass
    trial.expect_recovered()


def in_a_trial(cluster):
    play(cluster, Kill(GROUP))


def in_a_step(cluster):
    play(cluster, Step(Kill(GROUP), at_s=1, for_s=1))


def in_a_storm(cluster):
    plan = [Step(Kill(node), at_s=1, for_s=1) for node in NODES]
    with cluster.trial(Storm(plan=plan, rounds=1)) as storm:
        pass
    storm.expect_recovered()


def by_hand(cluster):
    cluster.kill(GROUP)
    with cluster.expect_recovery():
        cluster.restart(GROUP)


def in_a_block(cluster):
    with cluster.trial() as trial, cluster.fault(Kill(GROUP)):
        pass
    trial.expect_recovered()


WAYS = [in_a_trial, in_a_step, in_a_storm, by_hand, in_a_block]


@pytest.mark.parametrize("kill_all", WAYS)
def test_a_store_that_flushes_every_second_loses_writes(simulated, plant, kill_all):
    """If the nodes died one by one, the last would have time to flush."""
    with plant(flush_every_s=1), pytest.raises(TrialFailed, match="writes are missing"):
        kill_all(simulated)


@pytest.mark.parametrize("kill_all", WAYS)
def test_a_store_that_flushes_each_write_passes(simulated, plant, kill_all):
    """All nodes run afterwards."""
    with plant(flush_every_s=0):
        kill_all(simulated)
    assert not simulated.away()
