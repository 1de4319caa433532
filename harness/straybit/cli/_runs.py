"""The journal of a run that a command records itself."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import command_line, describe_run
from straybit.scenarios.perform import record_errors


@contextmanager
def record_run(
    folder: Path,
    what: str,
    *,
    now: Callable[[], float] = time.monotonic,
    **head: Any,  # noqa: ANN401 - as for describe_run
) -> Iterator[Journal]:
    """Begin the journal in `folder`, and end it after the block.

    An error in the block is recorded under `what`.
    """
    with Journal(folder / JOURNAL, clock=now) as journal:
        journal.write(describe_run(command=command_line(), id=folder.name, **head))
        with record_errors(journal, what):
            yield journal
