"""Concurrent calls on threads that Ctrl-C can interrupt safely at any time.

Python can raise KeyboardInterrupt between any two bytecodes. That includes the moment when a thread
pool has taken an internal lock, but is not yet prepared to release it. A worker then waits for
that lock for ever, and so does everyone who waits for the worker.
(`with condition:` has the same gap. `with lock:` does not, for the interpreter's own locks.)

Ctrl-C is therefore deferred while work is submitted, which takes microseconds,
and allowed while waiting for results.
It is also deferred during the cleanup of a cluster, so that a second Ctrl-C leaves nothing behind.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from queue import SimpleQueue
from types import FrameType
from typing import Self, TypeVar

DEFERRED_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
"""Signals that tell a run to stop."""

T = TypeVar("T")
U = TypeVar("U")


class DeferredSignals:
    """Defers SIGINT, SIGTERM and SIGHUP during the block; they take effect when it ends.

    Signals without a Python handler, such as SIGTERM by default, are not deferred.
    Does nothing outside the main thread, because Python runs signal handlers only there.
    """

    def __enter__(self) -> Self:
        self._pending: list[int] = []
        self._original_handlers: dict[int, Callable[[int, FrameType | None], object]] = {}
        if threading.current_thread() is threading.main_thread():
            try:
                self._replace_handlers()
            except BaseException:  # a signal arrived before all were deferred
                self._restore_handlers()
                raise
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self._restore_handlers()
        finally:
            self._deliver()

    def _replace_handlers(self) -> None:
        for number in DEFERRED_SIGNALS:
            handler = signal.getsignal(number)
            if callable(handler):
                self._original_handlers[number] = handler
                signal.signal(number, self._defer)

    def _restore_handlers(self) -> None:
        try:
            while self._original_handlers:
                number, handler = next(iter(self._original_handlers.items()))
                signal.signal(number, handler)
                del self._original_handlers[number]
        finally:
            if self._original_handlers:
                self._restore_handlers()

    def _deliver(self) -> None:
        """Deliver every deferred signal, even if a handler raises. Exceptions are chained."""
        try:
            if self._pending:
                signal.raise_signal(self._pending.pop(0))
        finally:
            if self._pending:
                self._deliver()

    def _defer(self, number: int, _: FrameType | None) -> None:
        if number not in self._pending:
            self._pending.append(number)


class Workers:
    """A pool of at most `size` threads, reused between calls; their names begin with `name`."""

    def __init__(self, size: int, name: str) -> None:
        self._pool = ThreadPoolExecutor(size, name)

    def each(self, work: Callable[[T], U], items: Iterable[T]) -> list[U]:
        """Call `work` for every item concurrently, and return the results in order.

        Waits for all calls, then raises the first error in that order.
        """
        finished: SimpleQueue[Future[U]] = SimpleQueue()
        with DeferredSignals():
            futures = [self._pool.submit(work, item) for item in items]
            for future in futures:
                future.add_done_callback(finished.put)
        for _ in futures:
            finished.get()  # unlike `Future.result`, this wait is safe to interrupt
        return [future.result() for future in futures]

    def submit(self, work: Callable[[], object]) -> None:
        """Call `work` on a thread, as soon as one is free.

        The return value and any exception are ignored.
        """
        with DeferredSignals():
            self._pool.submit(work)

    def close(self) -> None:
        """Wait for running calls, and stop the threads."""
        self._pool.shutdown(wait=True, cancel_futures=True)
