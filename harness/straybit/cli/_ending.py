"""The message and the exit code after Ctrl-C or a signal."""

from __future__ import annotations

import click

from straybit.backends import BackendError
from straybit.backends.signals import Terminated, chain

NO_VERDICT = 2


def code_of(told: KeyboardInterrupt | None) -> int:
    """Return the exit code: 128 plus the number of the signal, or 2 if there was none."""
    return 128 + told.number if isinstance(told, Terminated) else NO_VERDICT


def words_for(error: BaseException, told: KeyboardInterrupt | None) -> str:
    """Return a line that names the interruption, and what may still be running if `error` stopped the cleanup."""
    how = f"ended by {told}" if isinstance(told, Terminated) else "interrupted"
    failed = _failure(error)
    if failed is None:
        return f"straybit: {how}; everything it started has been stopped"
    line = f"straybit: {how}, and cleaning up failed: {' '.join(str(failed[0]).split())}"
    if "`straybit sweep`" in line:
        return line
    return f"{line}; {failed[1]} may be left: `straybit sweep` removes containers, and processes end by themselves"


def _failure(error: BaseException) -> tuple[BaseException, str] | None:
    """Return the outermost error of the cleanup, and what it left running."""
    if isinstance(error, Exception) and not isinstance(error, click.Abort):
        return error, next(filter(None, (getattr(each, "left", "") for each in chain(error))), "something")
    outermost = None
    for each in chain(error):
        if isinstance(each, BackendError):
            outermost = outermost or each
            if each.left:
                return outermost, each.left
    return None
