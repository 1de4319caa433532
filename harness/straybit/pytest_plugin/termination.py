"""Let pytest stop in order on SIGTERM, which is how CI systems end a job at its time limit."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from contextlib import suppress
from types import FrameType

import pytest

from straybit.backends.signals import SAME_REQUEST_S, request_stop


class TerminationHandler:
    """A handler that turns SIGTERM into an orderly stop of pytest, and then ends the process.

    The process ends at `close`.
    A later SIGTERM ends the process at once. A project's own handler is left alone.
    """

    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._pid = os.getpid()
        self._received_at: float | None = None
        self._is_forking = False
        if _is_main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            signal.signal(signal.SIGTERM, self)
            # A process that a test forks must still die of SIGTERM.
            os.register_at_fork(before=self._before_fork, after_in_parent=self._after_fork)

    def __call__(self, number: int, _: FrameType | None) -> None:
        """Ask pytest to stop on the first SIGTERM, and end the process on a later one."""
        __tracebackhide__ = True
        if os.getpid() != self._pid:  # forked by another thread
            _die()
        elif self._received_at is None:
            self._received_at = time.monotonic()
            self._session.shouldstop = "SIGTERM"  # in case the test swallows the exception
            request_stop(number)
        elif time.monotonic() - self._received_at > SAME_REQUEST_S:
            _die()

    @property
    def was_called(self) -> bool:
        """Whether SIGTERM has arrived."""
        return self._received_at is not None

    def close(self) -> None:
        """Remove the handler of SIGTERM. If that signal has arrived, this ends the process."""
        self._uninstall()
        if self.was_called:
            with suppress(OSError, ValueError):
                sys.stdout.flush()
            _die()

    def _uninstall(self) -> bool:
        if not _is_main_thread() or signal.getsignal(signal.SIGTERM) is not self:
            return False
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        return True

    def _before_fork(self) -> None:
        if _is_main_thread():
            self._is_forking = self._uninstall()

    def _after_fork(self) -> None:
        if _is_main_thread() and self._is_forking:
            signal.signal(signal.SIGTERM, self)


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _die() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.raise_signal(signal.SIGTERM)
