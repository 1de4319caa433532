"""Repeat a run in slow motion if the host stalled, since such a run proves nothing. Every try is kept."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import msgspec

from straybit.journal.records import LogLine
from straybit.journal.result import RunResult
from straybit.scenarios import Scenario
from straybit.scenarios.perform import perform
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.settings import Settings

PACES = {1.0: "at full speed", 2.0: "at half speed", 4.0: "at a quarter of the speed"}
"""Speeds of the first try and of two more in slow motion, in which a stall of the host matters less.

A host that stalls every time is unsuitable for measurements.
"""


def perform_attempts(
    scenario: Scenario,
    settings: Settings,
    backend: ClusterBackend,
    folder: Path,
    *,
    command: str = "",
    progress: Callable[[str], None] = lambda _: None,
    say: Callable[[str], None] = lambda _: None,
) -> RunResult:
    """Play as `perform` does. If the host stalled, say so and play again in slow motion, at most twice.

    The last attempt's files are in `folder`, those of earlier attempts in `folder/try-N`. The last log names them.
    Raises what `perform` raises.
    """
    earlier: list[LogLine] = []
    paces = [*PACES]
    for number, pace in enumerate(paces, 1):
        existing = set(folder.iterdir()) if folder.is_dir() else set()
        slowed = msgspec.structs.replace(settings, pace=settings.pace * pace)
        result = perform(scenario, slowed, backend, folder, command=command, progress=progress, before=earlier)
        why = result.host
        if not why or number == len(paces):
            break
        name, repeated = f"try-{number}", f"repeated {PACES[paces[number]]}"
        _set_aside(folder, existing, name)
        earlier.append(LogLine(at_s=0.0, service="host", what=f"{name} proved nothing, and was {repeated}: {why}"))
        say(f"{scenario.name}: no verdict, {why}; {repeated}; that attempt is kept in {folder / name}")
    return result


def _set_aside(folder: Path, existing: set[Path], name: str) -> None:
    """Move the files of an attempt, all but the `existing` ones, into the subfolder `name`."""
    left = [path for path in folder.iterdir() if path not in existing]
    (folder / name).mkdir()
    for path in left:
        path.rename(folder / name / path.name)
