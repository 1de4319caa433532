"""Simulated clusters and runs for tests."""

import pytest

from straybit.chaos.trial.budgets import budgets_with
from straybit.search.scenarios import find_scenario
from straybit.search.scenarios.perform import perform
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

SEEDS = (1, pytest.param(2, marks=pytest.mark.proof), pytest.param(3, marks=pytest.mark.proof))
"""Of scenarios that take seconds each."""
SMALL = Topology.sized(eu=(3, 1), us=(3, 1))
"""The smallest cluster with storage."""


@pytest.fixture
def backend():
    """A simulating backend, closed at the end."""
    with SimBackend() as backend:
        yield backend


@pytest.fixture
def cluster(backend):
    """Starts simulated clusters.

    A trial whose damage stays waits `recovered_s` for it to go away.
    """

    def start(topology=SMALL, *, recovered_s=None, **how):
        started = backend.start(topology, **how)
        if recovered_s is not None:
            started.system.trials.budgets = {"recovered": recovered_s}
        return started

    return start


@pytest.fixture
def play(tmp_path):
    """Play a scenario on virtual time and return its result; its folder is `tmp_path / name`."""

    def run(scenario, *, defences="none", seed=1, folder="run", budgets=(), **how):
        settings = Settings(
            defences=parse_defences(defences),
            backend="sim",
            seed=seed,
            budgets=budgets_with(budgets),
            **how,
        )
        found = find_scenario(scenario) if isinstance(scenario, str) else scenario
        with SimBackend() as backend:
            start, started = backend.start, []
            backend.start = lambda *args, **how: started.append(start(*args, **how)) or started[-1]
            result = perform(found, settings, backend, tmp_path / folder, command="straybit run")
            assert [
                line for cluster in started for line in cluster.proxy.doubts()
            ] == []  # no toxic is left
            return result

    return run
