"""The journal and the reports of a run that a command records itself."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from straybit.backends.signals import TimeLimitReached
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import command_line, describe_run
from straybit.journal.records import Error
from straybit.report.write import write_reports
from straybit.search.scenarios.perform import record_errors


@contextmanager
def record_run(
    folder: Path,
    what: str,
    *,
    now: Callable[[], float] = time.monotonic,
    **head: Any,  # noqa: ANN401 - as for describe_run
) -> Iterator[Journal]:
    """Begin the journal in `folder`, and end it after the block.

    Errors in the block, including TimeLimitReached, are recorded instead of raised.
    `what` names the activity in the recorded error.
    """
    with Journal(folder / JOURNAL, clock=now) as journal:
        journal.write(describe_run(command=command_line(), id=folder.name, **head))
        with record_errors(journal, what):
            try:
                yield journal
            except TimeLimitReached as timeout:
                journal.write(Error(what=str(timeout)))


@contextmanager
def reports_on_error(folder: Path) -> Iterator[None]:
    """Write reports of the partial run if the block raises an error or is interrupted."""
    try:
        yield
    except BaseException:
        with suppress(OSError):  # do not hide the original error
            write_reports(folder)
        raise
