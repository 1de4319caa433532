"""How many workers the processors have time for."""

import pytest

from straybit.pytest_plugin.side_by_side import cores


@pytest.fixture
def measure(monkeypatch):
    def measure(*, own, engine, average, percent):
        monkeypatch.setattr(cores, "ask_docker", lambda _: f"{engine}\n")
        monkeypatch.setattr(cores.os, "cpu_count", lambda: own)
        monkeypatch.setattr(cores.os, "getloadavg", lambda: (average, 0, 0))
        monkeypatch.setattr(cores.psutil, "cpu_percent", lambda _: percent)
        return cores.measure_cores()

    return measure


@pytest.mark.parametrize(
    ("average", "percent", "workers"),
    [(0, 0, 4), (1, 50, 2), (9, 100, 1), (2, 5, 4), (0.2, 100, 4)],
    ids=["idle", "one core", "overloaded", "a build has ended", "a burst"],
)
def test_only_a_lasting_load_costs_workers(measure, average, percent, workers):
    """There is a reason exactly if it does."""
    measured = measure(own=2, engine=2, average=average, percent=percent)
    assert measured.workers == workers
    assert bool(measured.describe_load()) == (workers < 4)


def test_load_fits_beside_a_small_engine(measure):
    """The virtual machine of Docker Desktop may have only some of the cores."""
    assert measure(own=16, engine=2, average=8, percent=50) == cores.Cores(total=2, busy=0)
