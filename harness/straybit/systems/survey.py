"""Check a replicated system:
record its traffic, then play a trial for each planned flip, several at a time.
"""

from __future__ import annotations

import multiprocessing
import os
import sys
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from fnmatch import fnmatchcase

import msgspec

from straybit.journal.records import Trial
from straybit.systems.findings import settle
from straybit.systems.isolation import can_isolate
from straybit.systems.lane import SystemConfig, enter_lane, play_flip, record_traffic
from straybit.systems.plan import aim_of, name_message, plan_flips
from straybit.systems.replicated import Replicated
from straybit.targets.start import find_target
from straybit_faults.flip import Flip
from straybit_faults.names import suggest_alternatives

MOST_LANES = 16
"""Limit of the default: each lane runs three Python processes and a whole cluster."""

S3 = "s3"
SYSTEMS = {
    "etcd": "straybit.systems.etcd:Etcd",
    "nats": "straybit.systems.nats:Nats",
    "postgres-replication": "straybit.systems.postgres:PostgresReplication",
    "valkey-cluster": "straybit.systems.valkey:ValkeyCluster",
}


class Survey:
    """The processes that play the trials of one check. `notes` says what is left out."""

    def __init__(self, wanted: SystemConfig, lanes: int | None = None) -> None:
        self.version = str(wanted.system.program)
        self.notes: list[str] = []
        self._wanted = wanted
        self._is_isolated = can_isolate()
        cores = (
            len(os.sched_getaffinity(0))
            if hasattr(os, "sched_getaffinity")
            else os.cpu_count() or 1
        )
        lanes = lanes or min(MOST_LANES, wanted.system.lanes * cores)
        self._others = {*multiprocessing.active_children()}
        # A forked lane inherits the imports and what `preload` has cached.
        # Forking is safe only without threads.
        can_fork = sys.platform == "linux" and threading.active_count() == 1
        if can_fork:
            wanted.system.preload()
        context = multiprocessing.get_context("fork" if can_fork else "spawn")
        self._pool = ProcessPoolExecutor(
            lanes, context, enter_lane, (os.getpid(), self._is_isolated)
        )

    def plan(
        self, *, bits: int, seed: int, only: Sequence[str] = (), repeat: Flip | None = None
    ) -> list[Flip]:
        """Return a control for each message, and the flips in the fields that match `only`.

        Raises ValueError.
        """
        system = self._wanted.system
        seen = self._pool.submit(record_traffic, self._wanted).result()
        messages = [*system.usual, *system.rare, *system.rejoining]
        plan = plan_flips(messages, seen, bits=bits, seed=seed, is_isolated=self._is_isolated)
        left_out = {
            "Messages that did not come": plan.missing,
            "Messages that are not flipped": plan.others,
            (
                "Not flipped, since there is no network namespace to keep changed addresses in"
            ): plan.addresses,
        }
        self.notes = [f"{why}: {', '.join(names)}." for why, names in left_out.items() if names]
        if repeat is not None:
            if _place(repeat) not in map(_place, plan.flips):
                raise ValueError(
                    f"{repeat} is in no field that is flipped; take one from the report. "
                    f"{' '.join(self.notes)}"
                )
            return [repeat]
        for pattern in only or ("*",):
            if not any(_is_chosen(flip, pattern) for flip in plan.flips):
                there = ", ".join(sorted({aim_of(flip).field for flip in plan.flips})) or "none"
                raise ValueError(f"no field matches {pattern!r}; there are {there}")
        flips = [
            flip
            for flip in plan.flips
            if not only or any(_is_chosen(flip, pattern) for pattern in only)
        ]
        controls = {
            _place(flip)[:-1]: msgspec.structs.replace(flip, control=True) for flip in flips
        }
        return [*controls.values(), *flips]

    def play(self, flips: Sequence[Flip]) -> Iterator[Trial]:
        """Yield the record of each flip's trial as soon as it is known; see `settle`."""
        running: dict[Future[Trial], tuple[Flip, list[Trial]]] = {}

        def submit(id: str, flip: Flip, earlier: list[Trial]) -> None:
            running[self._pool.submit(play_flip, self._wanted, id, flip)] = flip, earlier

        for number, flip in enumerate(flips, 1):
            submit(f"t{number:03}", flip, [])
        while running:
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                flip, earlier = running.pop(future)
                played = [*earlier, future.result()]
                if (record := settle(played)) is None:
                    submit(played[0].id, flip, played)
                else:
                    yield record

    def close(self) -> None:
        """End all processes at once; their fork servers stop the servers and remove their files."""
        for process in {*multiprocessing.active_children()} - self._others:
            process.kill()
        self._pool.shutdown(cancel_futures=True)


def _place(flip: Flip) -> tuple[object, ...]:
    return flip.link, flip.direction, name_message(flip), aim_of(flip).field


def _is_chosen(flip: Flip, pattern: str) -> bool:
    field = aim_of(flip).field
    return fnmatchcase(field, pattern) or fnmatchcase(f"{name_message(flip)}/{field}", pattern)


def find_system(name: str) -> type[Replicated]:
    """Return the system with this name, or at `MODULE:CLASS`. Raises ValueError and TargetError."""
    if name not in SYSTEMS and ":" not in name:
        raise ValueError(
            "name the server: --to HOST:PORT, "
            "or --through VARIABLE if COMMAND reads it from there. "
            f"Or name a system; {suggest_alternatives(name, sorted([*SYSTEMS, S3]), 'there are')}"
        )
    found = type(find_target(SYSTEMS.get(name, name)))
    if issubclass(found, Replicated):
        return found
    raise ValueError(
        f"{name} is not a subclass of Replicated; for other targets, use straybit campaign"
    )
