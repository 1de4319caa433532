"""Executors that run a campaign's trials: in this process, in a process pool, or on Dask.

A lane is a worker process that runs one trial at a time.
"""

from __future__ import annotations

import multiprocessing
from collections.abc import Callable, Iterable
from concurrent import futures
from contextlib import suppress
from importlib.metadata import version
from typing import Any, cast

from straybit.backends import clean_up_on_error
from straybit.engine.experiment.confirm import once
from straybit.engine.experiment.loop import NO_LIMITS, ExperimentLimits, run_experiment, run_inline
from straybit.engine.experiment.model import Executor, Probe
from straybit.engine.experiment.pool import MAX_WORKER_DEATHS, PoolExecutor
from straybit.inputs.errors import UserError
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.search.campaign.spec import TrialSpec
from straybit.search.campaign.worker import (
    NewPlayer,
    Records,
    WorkerDriver,
    close_player,
    installed_version,
)

SIMULATED_TRIALS_PER_LANE = 4
"""Queue depth per lane. Simulated trials are so short that a lane would otherwise be idle."""
CONNECT_TIMEOUT_S = 10.0


class ExecutorError(UserError):
    """No worker can run trials. The message says why and what to do."""


class Lanes:
    """Runs trials with the players that `new_player` creates, one in each process."""

    def __init__(self, new_player: NewPlayer) -> None:
        self._new_player = new_player

    def run(
        self,
        backend: str,
        specs: Iterable[TrialSpec],
        *,
        limits: ExperimentLimits = NO_LIMITS,
        on_result: Callable[[Records], None] = lambda _: None,
    ) -> list[Records]:
        """Run each spec, and return the results in the order in which they finished.

        `specs` is read lazily, and `on_result` is called as soon as each result arrives.
        """
        probes = (Probe(spec.setup.target or "reference", spec) for spec in specs)
        return run_experiment(
            WorkerDriver(self._new_player, backend),
            lambda _: probes,
            once,  # the player repeats a trial by itself; see `WorkerDriver`
            limits=limits,
            on_result=on_result,
            executor=self._executor(backend),
        )

    def close(self) -> None:
        """Stop the workers and their systems."""
        raise NotImplementedError  # implemented by each kind of lanes

    def _executor(self, backend: str) -> Executor:
        raise NotImplementedError  # implemented by each kind of lanes


class InlineLane(Lanes):
    """Runs trials one after the other, in this process."""

    def close(self) -> None:
        """Stop the systems that were started."""
        close_player(self._new_player)

    def _executor(self, backend: str) -> Executor:
        return run_inline


class ProcessLanes(Lanes):
    """Runs trials in `lanes` processes. A trial that keeps killing its process is INVALID."""

    def __init__(self, new_player: NewPlayer, lanes: int) -> None:
        super().__init__(new_player)
        self.lanes = lanes
        self._pool = PoolExecutor(self._open_pool, in_flight=lanes, give_up=_give_up)

    def close(self) -> None:
        """Stop the pool once the running trials have finished."""
        self._pool.close()

    def _executor(self, backend: str) -> Executor:
        per_lane = SIMULATED_TRIALS_PER_LANE if backend == "sim" else 1
        self._pool.in_flight = per_lane * self.lanes
        return self._pool

    def _open_pool(self) -> futures.Executor:
        # Use spawn, because a fork would copy the locks that our threads hold.
        context = multiprocessing.get_context("spawn")
        return futures.ProcessPoolExecutor(self.lanes, mp_context=context)


def _give_up(probe: Probe[TrialSpec]) -> Records:
    spec = probe.fault
    why = f"the host failed: {MAX_WORKER_DEATHS} workers died during this trial"
    return (Trial(id=spec.id, outcome=Outcome.INVALID, flips=spec.flips, why=why),)


class Dask(ProcessLanes):
    """Runs trials on the workers of the Dask cluster whose scheduler is at `address`.

    Raises ExecutorError if the scheduler does not answer within `connect_s` seconds,
    if it has no workers, or if a worker has a different version of straybit.
    """

    def __init__(
        self, new_player: NewPlayer, address: str, *, connect_s: float = CONNECT_TIMEOUT_S
    ) -> None:
        try:
            from distributed import Client  # noqa: PLC0415 - an extra
        except ImportError:
            raise ExecutorError("--scheduler needs Dask: pip install distributed") from None
        try:
            self._client: Any = Client(address, timeout=connect_s, set_as_default=False)
        except (OSError, ValueError) as error:
            reason = " ".join(str(error).split())
            raise ExecutorError(
                f"no Dask scheduler answers at {address} ({reason}); `dask scheduler` starts one"
            ) from None
        with clean_up_on_error(self._client.close):
            super().__init__(new_player, self._check_workers(address))

    def close(self) -> None:
        """Disconnect, and leave the cluster as it was."""
        with suppress(Exception):  # a dead worker has nothing left to close
            self._client.run(close_player, self._new_player)
        self._client.close()

    def _open_pool(self) -> futures.Executor:
        return cast(futures.Executor, self._client.get_executor(pure=False, retries=0))

    def _check_workers(self, address: str) -> int:
        """Check that all workers have this version of straybit, and return their number."""
        versions = self._client.run(installed_version, on_error="return")
        if not versions:
            raise ExecutorError(
                f"the Dask scheduler at {address} has no worker; `dask worker {address}` starts one"
            )
        ours = version("straybit")
        for worker, theirs in sorted(versions.items()):
            if isinstance(theirs, BaseException):
                error = " ".join(f"{type(theirs).__name__}: {theirs}".split())
                raise ExecutorError(
                    f"Dask worker {worker} has no straybit that works with this one ({error}); "
                    f"install {ours} there"
                )
            if theirs != ours:
                raise ExecutorError(
                    f"Dask worker {worker} has straybit {theirs}; install {ours} there"
                )
        return len(versions)
