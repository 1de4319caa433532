"""The message after Ctrl-C or a signal."""

from __future__ import annotations

import click

from straybit.backends import BackendError
from straybit.backends.signals import Terminated, chain


def describe_interruption(error: BaseException, interrupt: KeyboardInterrupt | None) -> str:
    """Return a line that names the interruption, and what may still be running if `error` stopped the cleanup."""
    how = f"ended by {interrupt}" if isinstance(interrupt, Terminated) else "interrupted"
    failure = _find_failure(error)
    if failure is None:
        return f"straybit: {how}; everything it started has been stopped"
    cause, left = failure
    line = f"straybit: {how}, and cleaning up failed: {' '.join(str(cause).split())}"
    if "`straybit sweep`" in line:
        return line
    return f"{line}; {left} may be left: `straybit sweep` removes containers, and processes end by themselves"


def _find_failure(error: BaseException) -> tuple[BaseException, str] | None:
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
