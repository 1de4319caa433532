"""The exit code and the last line of a command that raised an error or was interrupted."""

from __future__ import annotations

import os
import signal
import traceback
from collections.abc import Sequence

import click

from straybit.backends import BackendError
from straybit.backends.signals import Terminated, TimeLimitReached, chain, interruption
from straybit.disk import explain_full_disk
from straybit.quoting.gate import mask, quote, quote_lines

NO_VERDICT = 2
_SWEEP_ADVICE = "`straybit sweep` removes containers, and processes exit by themselves"


def report_error(error: BaseException, stop_requests: Sequence[KeyboardInterrupt]) -> int:
    """Print one line about `error`, with any log that it quotes, and return the exit code.

    `stop_requests` are the exceptions that signals have raised during the command.
    """
    interrupt = stop_requests[0] if stop_requests else interruption(error)
    if isinstance(error, click.ClickException):
        line = f"Error: {error.format_message()}"
    elif interrupt is not None or isinstance(error, click.Abort):
        is_repeated = _was_cleanup_interrupted(error, stop_requests)
        line = f"straybit: {_describe_interruption(error, interrupt, is_repeated=is_repeated)}"
    else:
        if os.environ.get("STRAYBIT_DEBUG"):
            _print_traceback(error)
        line = f"straybit: {_describe_error(error)}"
    if any(isinstance(cause, BackendError) and cause.quotes_log for cause in chain(error)):
        click.echo(quote_lines(line), err=True)
    else:
        # Mask first: a secret that contains white space is no longer recognised in the joined line.
        click.echo(quote(" ".join(mask(line).split())), err=True)
    return exit_code_after(interrupt)


def exit_code_after(interrupt: KeyboardInterrupt | None) -> int:
    """Return 128 plus the signal number, or NO_VERDICT if no signal stopped the command."""
    if interrupt is None or isinstance(interrupt, TimeLimitReached):
        return NO_VERDICT
    if isinstance(interrupt, Terminated):
        return 128 + interrupt.number
    return 128 + signal.SIGINT


def _print_traceback(error: BaseException) -> None:
    text = "".join(traceback.format_exception(error))
    click.echo(quote_lines(text.rstrip()), err=True)


def _describe_error(error: BaseException) -> str:
    """Return the message of an expected error; report any other as a bug."""
    if isinstance(error, OSError | BackendError):
        return explain_full_disk(error) or str(error)
    return f"a bug in straybit: {type(error).__name__}: {error}"


def _was_cleanup_interrupted(
    error: BaseException, stop_requests: Sequence[KeyboardInterrupt]
) -> bool:
    """Return whether a signal arrived while the command was already stopping."""
    timeouts = [cause for cause in chain(error) if isinstance(cause, TimeLimitReached)]
    return len(stop_requests) + len(timeouts) > 1


def _describe_interruption(
    error: BaseException, interrupt: KeyboardInterrupt | None, *, is_repeated: bool
) -> str:
    """Say how the command was stopped, and whether anything may still be running."""
    if isinstance(interrupt, Terminated):
        how = f"stopped by {interrupt}"
    elif isinstance(interrupt, TimeLimitReached):
        how = str(interrupt)
    else:
        how = "interrupted"

    failure = _find_cleanup_failure(error)
    if failure is not None:
        line = f"{how}, and cleaning up failed: {failure}"
        if "`straybit sweep`" in line:
            return line
        return f"{line}; {_find_leftovers(error) or 'something'} may be left: {_SWEEP_ADVICE}"
    if is_repeated:
        return (
            f"{how}, and interrupted again while cleaning up; "
            f"something may still be running: {_SWEEP_ADVICE}"
        )
    return f"{how}; everything it started has been stopped"


def _find_cleanup_failure(error: BaseException) -> BaseException | None:
    """Return the outermost error of the cleanup, if it failed."""
    if isinstance(error, Exception) and not isinstance(error, click.Abort):
        return error

    # The interrupt came last. An earlier error only matters if it left something running.
    if _find_leftovers(error):
        return next(cause for cause in chain(error) if isinstance(cause, BackendError))
    return None


def _find_leftovers(error: BaseException) -> str:
    """Return a description of the resources that a backend left behind, or an empty string."""
    for cause in chain(error):
        if isinstance(cause, BackendError) and cause.left:
            return cause.left
    return ""
