"""Backends run services as processes, in containers or in virtual time, and provide a clock."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager


class BackendError(RuntimeError):
    """A service could not be started, controlled or stopped. The message includes its last output.

    `left` names what may remain if the cleanup failed.
    `slow` means that every service is running, and the machine may just be too slow.
    `quotes_log` means that the message ends with lines of a log, which must not be joined.
    `reason` is what a trial records; by default, the whole message.
    """

    left = ""
    slow = False
    quotes_log = False

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        self.reason = str(self)


class StillRunningError(BackendError):
    """The machine or the engine failed to pause or kill a service, which is still running."""


@contextmanager
def clean_up_on_error(clean_up: Callable[[], object]) -> Iterator[None]:
    """Call `clean_up` if the block fails or is interrupted.

    If the cleanup fails too, raise one BackendError that describes both errors.
    """
    try:
        yield
    except BaseException as error:
        try:
            clean_up()
        except BackendError as cleanup_error:
            reason = str(error) or type(error).__name__
            combined = BackendError(f"{reason}; cleaning up failed, too: {cleanup_error}")
            combined.left = cleanup_error.left
            raise combined from error
        raise
