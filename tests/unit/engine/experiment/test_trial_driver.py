"""The trial driver, and the executor that settles several probes at a time."""

from concurrent.futures import Executor, Future, ThreadPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import closing
from itertools import count
from types import SimpleNamespace

import pytest

from straybit.backends import BackendError
from straybit.engine.experiment.confirm import once
from straybit.engine.experiment.loop import ExperimentLimits, run_experiment, settle
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.pool import PoolExecutor
from straybit.engine.experiment.trials import PlannedTrial, TrialDriver, retry_invalid
from straybit_faults.flip import Flip

CONTROL = Flip.parse("1/a:b/up/ping/0/term/1/control")
PROBE = Probe("shop", PlannedTrial("t7", (CONTROL,), replay="again"))
ECHO = SimpleNamespace(run=lambda probe: probe.fault)


def test_a_system_that_does_not_start_is_tried_three_times():
    """The INVALID record keeps the id, the kind and the replay command of its trial."""
    starts = count(1)

    def start():
        raise BackendError(f"start\n{next(starts)} failed")

    driver = TrialDriver(supply_system=start, invalid_on=(BackendError,))
    trial = settle(driver, retry_invalid, PROBE)
    assert (trial.id, trial.kind, trial.replay) == ("t7", "control", "again")
    assert (trial.outcome, trial.why) == ("INVALID", "start 3 failed")
    with pytest.raises(BackendError):
        TrialDriver(supply_system=start).run(PROBE)


def test_a_pool_takes_probes_only_as_workers_become_free():
    """An endless plan can stop after a result, and its probes in flight are still reported."""

    def until_a_result(so_far):
        for number in count():
            if so_far:
                return
            yield Probe("shop", number)

    with closing(PoolExecutor(ThreadPoolExecutor, in_flight=3)) as pool:
        assert sorted(run_experiment(ECHO, until_a_result, once, executor=pool)) == [0, 1, 2]
        limits = ExperimentLimits(probes=2)
        assert len(run_experiment(ECHO, until_a_result, once, executor=pool, limits=limits)) == 2


class BreaksAtTwo(Executor):
    """A pool in which the probe 2 kills its worker."""

    def submit(self, function, probe):
        if probe.fault == 2:
            raise BrokenProcessPool
        future = Future()
        future.set_result(function(probe))
        return future


def test_a_probe_that_kills_workers_is_given_up_or_ends_the_run():
    """It never disappears silently."""
    probes = [Probe("shop", number) for number in range(4)]
    pool = PoolExecutor(BreaksAtTwo, in_flight=2, give_up=lambda probe: -probe.fault)
    assert sorted(run_experiment(ECHO, lambda _: probes, once, executor=pool)) == [-2, 0, 1, 3]
    with pytest.raises(BrokenProcessPool):
        run_experiment(
            ECHO, lambda _: probes, once, executor=PoolExecutor(BreaksAtTwo, in_flight=2)
        )
