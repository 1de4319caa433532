"""The first record of a journal: what was run, how, where and when."""

from __future__ import annotations

import os
import platform
import sys
from datetime import UTC, datetime
from importlib.metadata import version
from typing import Any

from straybit.journal import records
from straybit.quoting import gate


def machine() -> dict[str, str]:
    """Return the facts about this machine that affect measurements."""
    return {
        "python": platform.python_version(),
        "system": f"{platform.system()} {platform.release()}",
        "machine": platform.machine(),
        "cpus": str(os.cpu_count()),
    }


def run_id(name: str, seed: int, *more: str) -> str:
    """Return the id of a new run, which is also the default name of its folder."""
    settings = [word.replace(",", "+") for word in more]
    time_in_ms = f"{datetime.now(UTC):%Y%m%dT%H%M%S%f}"[:-3]
    return "-".join((name, *settings, str(seed), time_in_ms))


def command_line() -> str:
    """Return the command line of this process, with secrets masked."""
    return gate.quote_command(["straybit", *sys.argv[1:]])


def describe_run(
    scenario: str,
    *,
    id: str,
    date: datetime | None = None,
    target: str = "reference",
    **more: Any,  # noqa: ANN401 - the other members of the record
) -> records.RunStarted:
    """Return the first record of a run that starts on this machine at `date` (default: now).

    `more` must include `command`, `backend` and `seed`.
    """
    return records.RunStarted(
        straybit=version("straybit"),
        target=target,
        scenario=scenario,
        run_id=id,
        date=(date or datetime.now(UTC)).isoformat(timespec="seconds"),
        machine=machine(),
        **more,
    )
