"""Prepare the check of a replicated system: start its lanes, record its traffic, plan the flips."""

from __future__ import annotations

import multiprocessing
import os
import sys
import threading
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial

from straybit.engine.experiment.pool import PoolExecutor
from straybit.search.systems.isolation import can_isolate
from straybit.search.systems.lane import SystemConfig, enter_lane, record_traffic
from straybit.search.systems.plan import field_key, plan_flips, select_fields, with_controls
from straybit_faults.flip import Flip

MAX_DEFAULT_LANES = 16
"""Each lane runs three Python processes and a whole cluster."""


class Survey:
    """The processes that run the trials of one check. `notes` lists what the plan skips."""

    def __init__(self, config: SystemConfig, lanes: int | None = None) -> None:
        self.version = str(config.system.program)
        self.notes: list[str] = []
        self._config = config
        self._is_isolated = can_isolate()
        self._other_children = set(multiprocessing.active_children())

        # A forked lane inherits the imports and what `preload` has cached.
        # Forking is safe only without threads.
        can_fork = sys.platform == "linux" and threading.active_count() == 1
        if can_fork:
            config.system.preload()
        lanes = lanes or min(MAX_DEFAULT_LANES, config.system.lanes * _count_cores())
        open_pool = partial(
            ProcessPoolExecutor,
            lanes,
            mp_context=multiprocessing.get_context("fork" if can_fork else "spawn"),
            initializer=partial(enter_lane, os.getpid(), self._is_isolated),
        )
        self.executor = PoolExecutor(open_pool, in_flight=lanes)

    def plan(
        self, *, bits: int, seed: int, only: Sequence[str] = (), repeat: Flip | None = None
    ) -> list[Flip]:
        """Return the flips in the fields that match `only`, and a control for each message.

        Raises ValueError.
        """
        system = self._config.system
        captured = self.executor.pool.submit(record_traffic, self._config).result()
        messages = [*system.usual, *system.rare, *system.rejoining]
        plan = plan_flips(messages, captured, bits=bits, seed=seed, is_isolated=self._is_isolated)
        self.notes = plan.describe_omissions()

        if repeat is None:
            return with_controls(select_fields(plan.flips, only))
        if field_key(repeat) not in map(field_key, plan.flips):
            raise ValueError(
                f"{repeat} is not in a field that this check flips; use a flip from the report. "
                + " ".join(self.notes)
            )
        return [repeat]

    def close(self) -> None:
        """Kill all lanes; their fork servers stop the servers and remove their files."""
        for process in set(multiprocessing.active_children()) - self._other_children:
            process.kill()
        self.executor.close()


def _count_cores() -> int:
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1
