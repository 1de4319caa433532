"""Measure the resources that containers use. Functions raise EngineError."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import closing, suppress
from functools import partial
from typing import Any, NamedTuple

from docker import APIClient

from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.copying.footprint import Footprint
from straybit.targets.compose.copying.ranges import count_free_ranges
from straybit.targets.compose.copying.sources import start_copy_agent
from straybit_faults.disk.copy_protocol import SEED, MeasureRoom, Room

UNCOUNTED_BYTES = 500 * 10**6
"""The memory that a container is assumed to need if Docker cannot measure it."""


class Usage(NamedTuple):
    """The memory that containers use, without the page cache, and their CPU time so far."""

    memory: int = 0
    processor_s: float = 0.0


def measure_usage(engine: Engine, ids: Iterable[str]) -> Usage:
    """Return the memory and the processor time that the given containers use together."""
    memory, nanoseconds = 0, 0
    for id in ids:
        with suppress(EngineError):  # it has just exited, or the engine keeps no accounts
            reply = engine.ask(partial(_statistics, id), "it has no statistics")
            counters = (reply.get("memory_stats") or {}).get("stats") or {}
            memory += counters.get("anon") or counters.get("total_rss") or 0
            nanoseconds += (reply.get("cpu_stats") or {}).get("cpu_usage", {}).get("total_usage", 0)
    return Usage(memory, nanoseconds / 10**9)


def measure_footprint(
    copy: ContainerGroup, image: str, *, disk: int, calls_outside: bool, has_writes: bool
) -> Footprint:
    """Measure the resources that a newly started copy uses, and those that Docker has left.

    `disk` is the most bytes that the copy can fill.
    """
    engine = copy.engine
    ids = [summary.id for summary in copy.summaries("running")]
    usage = measure_usage(engine, ids)
    labels = {RUN: copy.run_label, OWNER: this_owner()}
    with closing(start_copy_agent(image, [f"--mount=type=volume,dst={SEED}"], labels)) as agent:
        room = agent.ask(MeasureRoom(), Room)
    info = engine.info()
    networks = engine.ask(lambda api: api.networks(), "networks cannot be listed")
    return Footprint(
        memory=usage.memory or UNCOUNTED_BYTES * len(ids),
        disk=disk,
        calls_outside=calls_outside,
        has_writes=has_writes,
        start_s=usage.processor_s,
        networks=len(copy.model["networks"]) + calls_outside,  # the relays have one more
        free_memory=room.memory,
        free_disk=room.disk,
        free_ranges=count_free_ranges(info, networks),
        cores=info.get("NCPU") or 1,
    )


def _statistics(id: str, api: APIClient) -> Any:  # noqa: ANN401 - JSON
    return api.stats(id, stream=False, one_shot=True)
