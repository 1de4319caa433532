"""Requests to stop: Ctrl-C, SIGTERM, SIGHUP and the end of a time limit.

Each raises a KeyboardInterrupt in the main thread, so that cleanup is the same for all.
"""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import NoReturn

STOP_SIGNALS = (signal.SIGTERM, signal.SIGHUP)
SAME_REQUEST_S = 1.0
"""Signals within this time count as one request to stop.

`timeout` signals its command and then the whole group, and people press Ctrl-C twice.
"""

_requests: list[KeyboardInterrupt] = []
"""The exceptions that signals have raised so far. `raise_on_termination` clears it at its end."""


class Terminated(KeyboardInterrupt):
    """The process received SIGTERM or SIGHUP."""

    def __init__(self, number: int) -> None:
        super().__init__(signal.Signals(number).name)
        self.number = number


class TimeLimitReached(KeyboardInterrupt):
    """The run has reached the time limit that the user set."""

    def __init__(self, limit_s: float) -> None:
        super().__init__(f"the run was stopped at its time limit of {limit_s:g} s")


def request_stop(number: int) -> NoReturn:
    """Raise the exception for a signal, and let other threads know; see `is_stopping`."""
    __tracebackhide__ = True
    request = KeyboardInterrupt() if number == signal.SIGINT else Terminated(number)
    _requests.append(request)
    raise request


def is_stopping() -> bool:
    """Return whether a signal has told the run to stop. Any thread may ask."""
    return bool(_requests)


@contextmanager
def raise_on_termination() -> Iterator[list[KeyboardInterrupt]]:
    """Raise Terminated on SIGTERM and SIGHUP, and KeyboardInterrupt on Ctrl-C, during the block.

    Signals that are ignored or have a custom handler are left alone.
    Yields the list of exceptions raised so far, because not every later error is chained to them.
    """
    last_request_at = -SAME_REQUEST_S

    def handle(number: int, _: FrameType | None) -> None:
        nonlocal last_request_at
        now = time.monotonic()
        if now - last_request_at < SAME_REQUEST_S:
            return
        last_request_at = now
        request_stop(number)

    with ExitStack() as cleanup:
        cleanup.callback(_requests.clear)
        if threading.current_thread() is threading.main_thread():
            for number in (signal.SIGINT, *STOP_SIGNALS):
                previous = signal.getsignal(number)
                if previous in (signal.SIG_DFL, signal.default_int_handler):
                    cleanup.callback(signal.signal, number, previous)
                    signal.signal(number, handle)
        yield _requests


class TimeLimit:
    """A limit on wall-clock time, counted from its creation. `None` means no limit."""

    def __init__(self, limit_s: float | None) -> None:
        self._limit_s = limit_s
        self._started_at = time.monotonic()

    @contextmanager
    def enforced(self) -> Iterator[None]:
        """Raise TimeLimitReached in the block when the limit expires. Main thread only."""
        limit_s = self._limit_s
        if limit_s is None:
            yield
            return

        remaining_s = self._started_at + limit_s - time.monotonic()
        if remaining_s <= 0:
            raise TimeLimitReached(limit_s)

        # The timer sends SIGTERM rather than SIGALRM, because the backends already defer SIGTERM
        # while they start or stop services.
        previous = signal.getsignal(signal.SIGTERM)
        main_thread = threading.get_ident()
        timer_fired = threading.Event()
        block_ended = threading.Event()

        def expire() -> None:
            timer_fired.set()
            signal.pthread_kill(main_thread, signal.SIGTERM)

        def handle(number: int, frame: FrameType | None) -> None:
            if timer_fired.is_set():
                timer_fired.clear()
                # After Ctrl-C the run is already cleaning up, and must not be disturbed.
                if not block_ended.is_set() and not _requests:
                    raise TimeLimitReached(limit_s)
            elif callable(previous):
                previous(number, frame)
            elif previous is not signal.SIG_IGN:
                raise Terminated(number)

        timer = threading.Timer(min(remaining_s, threading.TIMEOUT_MAX), expire)
        timer.daemon = True
        signal.signal(signal.SIGTERM, handle)
        try:
            timer.start()
            yield
        finally:
            block_ended.set()
            timer.cancel()
            if timer.is_alive():
                timer.join()
            signal.signal(signal.SIGTERM, previous)


def interruption(error: BaseException) -> KeyboardInterrupt | None:
    """Return the interrupt that led to `error`, if there was one.

    Terminated takes precedence over Ctrl-C.
    """
    interrupts = [cause for cause in chain(error) if isinstance(cause, KeyboardInterrupt)]
    for interrupt in interrupts:
        if isinstance(interrupt, Terminated):
            return interrupt
    return interrupts[0] if interrupts else None


def chain(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and all errors that it is chained to, even those that `from None` hides."""
    seen: set[int] = set()
    pending: list[BaseException | None] = [error]
    while pending:
        current = pending.pop()
        if current is None or id(current) in seen:
            continue
        seen.add(id(current))
        pending += [current.__context__, current.__cause__]
        yield current
