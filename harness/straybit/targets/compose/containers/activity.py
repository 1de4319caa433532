"""Whether the program in a container is working, or only waits for something."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import Engine, EngineError

SAMPLES = 5
MAX_IDLE_SAMPLES = 1
SAMPLE_INTERVAL_S = 0.2

_WORKING_STATES = ("R", "D")
"""The states of a thread that is running, or waits for a processor or a disk."""


def is_working(engine: Engine, id: str, pid: int) -> bool:
    """Return whether a container's processes are almost always busy; False if unknown.

    Unlike CPU time, this also shows work for which a busy machine has no time.
    """
    idle_samples = 0
    for _ in range(SAMPLES):
        try:
            table = engine.ask(lambda api: api.top(id, "-eLo pid,ppid,stat"), "it has no `ps`")
        except EngineError:  # it may have exited
            return False
        idle_samples += not has_working_thread(table["Processes"] or (), str(pid))
        if idle_samples > MAX_IDLE_SAMPLES:
            return False
        LIVE.pause(SAMPLE_INTERVAL_S)
    return True


def has_working_thread(rows: Sequence[Sequence[str]], pid: str) -> bool:
    """Return whether a process or one of its descendants is busy, judging by the output of `ps`.

    Each row has a pid, a parent and a state. A `healthcheck` is not a descendant of `pid`.
    """
    family = {pid}
    while children := {child for child, parent, _ in rows if parent in family} - family:
        family |= children
    return any(own in family and state.startswith(_WORKING_STATES) for own, _, state in rows)
