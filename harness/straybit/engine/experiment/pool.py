"""An executor that settles several probes at a time, in a pool of processes.

Theory of operation.
A worker gets the driver, the judge and one probe, and runs all attempts of that probe.
Probes are submitted only as workers become free, so limits and planners can still end the run.

If a worker dies, the whole pool breaks, and all probes that were in it are lost.
They are then settled again in a new pool, one at a time, to find the one that kills its worker.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent import futures
from concurrent.futures import Future
from concurrent.futures.process import BrokenProcessPool
from itertools import islice
from typing import Any

from straybit.engine.experiment.model import F, Probe, R

MAX_WORKER_DEATHS = 3
"""A probe is given up after it has killed this many workers, as with Dask's `allowed-failures`."""


class PoolExecutor:
    """Runs up to `in_flight` probes at a time in the pool that `open_pool` returns.

    `give_up` returns the result of a probe that keeps killing its workers.
    Without `give_up`, the first worker that dies raises BrokenProcessPool.
    """

    def __init__(
        self,
        open_pool: Callable[[], futures.Executor],
        *,
        in_flight: int,
        give_up: Callable[[Probe[Any]], Any] | None = None,
    ) -> None:
        self.in_flight = in_flight
        self.pool = open_pool()
        self._open_pool = open_pool
        self._give_up = give_up

    def __call__(
        self, settle: Callable[[Probe[F]], R], probes: Iterable[Probe[F]], /
    ) -> Iterator[R]:
        """Yield the result of each probe as soon as it is known."""
        waiting = iter(probes)
        running: dict[Future[R], Probe[F]] = {}
        try:
            while True:
                for probe in islice(waiting, self.in_flight - len(running)):
                    running[self._submit(settle, probe)] = probe
                if not running:
                    return
                yield from self._collect(settle, running)
        finally:
            for future in running:
                future.cancel()

    def close(self) -> None:
        """Stop the pool once the running probes have finished."""
        self.pool.shutdown(cancel_futures=True)

    def _collect(
        self, settle: Callable[[Probe[F]], R], running: dict[Future[R], Probe[F]]
    ) -> Iterator[R]:
        """Wait for at least one probe, remove the finished ones, and yield their results."""
        finished, _ = futures.wait(running, return_when=futures.FIRST_COMPLETED)
        if any(map(_is_broken, finished)):
            finished, _ = futures.wait(running)  # in a broken pool, all of them end at once

        lost = []
        for future in finished:
            probe = running.pop(future)
            if _is_broken(future) and self._give_up is not None:
                lost.append(probe)
            else:
                yield self._result(future, probe)

        if lost:
            self._replace_pool()
        for probe in lost:
            yield self._settle_alone(settle, probe)

    def _submit(self, settle: Callable[[Probe[F]], R], probe: Probe[F]) -> Future[R]:
        """Submit a probe. If the pool has just broken, return a future that has failed."""
        try:
            return self.pool.submit(settle, probe)
        except BrokenProcessPool as error:
            lost: Future[R] = Future()
            lost.set_exception(error)
            return lost

    def _settle_alone(self, settle: Callable[[Probe[F]], R], probe: Probe[F]) -> R:
        """Settle a lost probe while no other runs, which shows whether it kills workers."""
        for _ in range(MAX_WORKER_DEATHS):
            future = self._submit(settle, probe)
            if not _is_broken(future):
                break
            self._replace_pool()
        return self._result(future, probe)

    def _result(self, future: Future[R], probe: Probe[F]) -> R:
        if self._give_up is not None and (_is_broken(future) or _dask_gave_up(future)):
            result: R = self._give_up(probe)
            return result
        return future.result()

    def _replace_pool(self) -> None:
        self.close()
        self.pool = self._open_pool()


def _is_broken(future: Future[Any]) -> bool:
    return isinstance(future.exception(), BrokenProcessPool)


def _dask_gave_up(future: Future[Any]) -> bool:
    """Return whether Dask, which reassigns lost work by itself, has lost too many workers."""
    return type(future.exception()).__name__ == "KilledWorker"  # Dask may not be installed
