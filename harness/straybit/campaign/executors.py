"""Play trials in this process, in a pool of processes,
or on a Dask cluster, all through `concurrent.futures`.

If a worker dies, only the trials that it was playing are affected.
They are played again, one at a time, to find a trial that kills its workers:
after `DEATHS_MAX` deaths, that trial is INVALID.
"""

from __future__ import annotations

import multiprocessing
from collections.abc import Generator, Iterable
from concurrent.futures import FIRST_COMPLETED, Executor, Future, ProcessPoolExecutor, wait
from concurrent.futures.process import BrokenProcessPool
from contextlib import suppress
from importlib.metadata import version
from itertools import islice
from typing import Any, Protocol, cast

from straybit.backends import clean_up_on_error
from straybit.campaign.spec import TrialSpec
from straybit.campaign.worker import Attempts, NewPlayer, close_player, play, this_version
from straybit.journal.records import Trial
from straybit.outcome import Outcome

AHEAD = 4
"""Trials submitted ahead per lane, so that no worker has to wait for the next one."""
DEATHS_MAX = 3
"""Number of workers that a trial may kill before it is INVALID.

Dask's `allowed-failures` has the same value.
"""
CONNECT_S = 10.0


class ExecutorError(RuntimeError):
    """No worker can play trials. The message says why and what to do."""


class Lanes(Protocol):
    """Plays trials concurrently."""

    def run(self, backend: str, specs: Iterable[TrialSpec]) -> Generator[Attempts, None, None]:
        """Play every spec once and yield the results as they finish.

        Closing the generator drops unfinished trials.
        """

    def close(self) -> None:
        """Stop the workers."""


class Here:
    """Plays trials one after the other, in this process."""

    def __init__(self, new_player: NewPlayer) -> None:
        self._new_player = new_player

    def run(self, backend: str, specs: Iterable[TrialSpec]) -> Generator[Attempts, None, None]:
        """See Lanes."""
        for spec in specs:
            yield play(self._new_player, backend, spec)

    def close(self) -> None:
        """Stop the systems that were started."""
        close_player(self._new_player)


class ProcessLanes:
    """Plays trials in `lanes` processes, each with its own systems.

    It submits a few ahead of those that run.
    """

    def __init__(self, new_player: NewPlayer, lanes: int) -> None:
        self.lanes = lanes
        self._new_player = new_player
        self._pool = self._open_pool()

    def run(self, backend: str, specs: Iterable[TrialSpec]) -> Generator[Attempts, None, None]:
        """See Lanes."""
        left = iter(specs)
        running: dict[Future[Attempts], TrialSpec] = {}
        try:
            while True:
                for spec in islice(left, AHEAD * self.lanes - len(running)):
                    running[self._submit(backend, spec)] = spec
                if not running:
                    return
                ended, _ = wait(running, return_when=FIRST_COMPLETED)
                if any(map(_is_broken, ended)):
                    ended, _ = wait(running)  # the pool is broken, so all of them end now
                lost = [running.pop(future) for future in ended if _is_broken(future)]
                for future in ended & running.keys():
                    yield _result(future, running.pop(future))
                if lost:
                    self._replace_pool()
                for spec in lost:
                    yield self._play_alone(backend, spec)
        finally:
            for future in running:
                future.cancel()

    def _submit(self, backend: str, spec: TrialSpec) -> Future[Attempts]:
        """Submit a trial.

        If a worker has died since the last one, the trial is lost like those that were running.
        """
        try:
            return self._pool.submit(play, self._new_player, backend, spec)
        except BrokenProcessPool as error:
            lost: Future[Attempts] = Future()
            lost.set_exception(error)
            return lost

    def _play_alone(self, backend: str, spec: TrialSpec) -> Attempts:
        """Replay a trial whose worker died.

        No other trial runs meanwhile, which shows whether it kills workers.
        """
        for _ in range(DEATHS_MAX):
            future = self._submit(backend, spec)
            if not _is_broken(future):
                return _result(future, spec)
            self._replace_pool()
        return _give_up(spec)

    def close(self) -> None:
        """Stop the pool when the running trials have ended."""
        self._pool.shutdown(cancel_futures=True)

    def _open_pool(self) -> Executor:
        """Return a new pool.

        Its processes are spawned, because a fork would copy locks that our threads hold.
        """
        return ProcessPoolExecutor(self.lanes, mp_context=multiprocessing.get_context("spawn"))

    def _replace_pool(self) -> None:
        """Replace a pool that is broken because one of its processes has died.

        Dask's pool never breaks.
        """
        self.close()
        self._pool = self._open_pool()


def _is_broken(future: Future[Attempts]) -> bool:
    return isinstance(future.exception(), BrokenProcessPool)


def _give_up(spec: TrialSpec) -> Attempts:
    why = f"the host failed: {DEATHS_MAX} workers died at this trial"
    return (Trial(id=spec.id, outcome=Outcome.INVALID, flips=spec.flips, why=why),)


def _result(future: Future[Attempts], spec: TrialSpec) -> Attempts:
    if (
        type(future.exception()).__name__ == "KilledWorker"
    ):  # Dask's exception; Dask may not be installed
        return _give_up(spec)
    return future.result()


class Dask(ProcessLanes):
    """Plays trials on the workers of the Dask cluster whose scheduler is at `address`.

    Dask reassigns lost trials.
    Raises ExecutorError if the scheduler does not answer within `connect_s` seconds,
    has no workers,
    or a worker has another version of straybit.
    """

    def __init__(
        self, new_player: NewPlayer, address: str, *, connect_s: float = CONNECT_S
    ) -> None:
        try:
            from distributed import Client  # noqa: PLC0415 - an extra
        except ImportError:
            raise ExecutorError("--scheduler needs Dask: install straybit[dask]") from None
        try:
            self._client: Any = Client(address, timeout=connect_s, set_as_default=False)
        except (OSError, ValueError) as error:
            why = " ".join(str(error).split())
            raise ExecutorError(
                f"no Dask scheduler answers at {address} ({why}); `dask scheduler` starts one"
            ) from None
        with clean_up_on_error(self._client.close):
            super().__init__(new_player, self._check_workers(address))

    def close(self) -> None:
        """Disconnect, and leave the cluster as it was."""
        with suppress(Exception):  # a worker that is gone has closed everything
            self._client.run(close_player, self._new_player)
        self._client.close()

    def _open_pool(self) -> Executor:
        return cast(Executor, self._client.get_executor(pure=False, retries=0))

    def _check_workers(self, address: str) -> int:
        """Check that all workers have this version of straybit, and return their number."""
        found = self._client.run(this_version, on_error="return")
        if not found:
            raise ExecutorError(
                f"the Dask scheduler at {address} has no worker; `dask worker {address}` starts one"
            )
        here = version("straybit")
        for worker, there in sorted(found.items()):
            if isinstance(there, BaseException):
                what = " ".join(f"{type(there).__name__}: {there}".split())
                raise ExecutorError(
                    f"Dask worker {worker} has no straybit like this one ({what}); "
                    f"install {here} there"
                )
            if there != here:
                raise ExecutorError(
                    f"Dask worker {worker} has straybit {there}, and this is {here}; "
                    "install the same"
                )
        return len(found)
