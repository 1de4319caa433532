"""The loop of the data thread.

It handles descriptors, timers and commands from other threads, one at a time.
Code that runs in the loop must never block.
Other threads pass commands to `submit`, and a pipe wakes the loop.
"""

from __future__ import annotations

import heapq
import os
import signal
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from straybit_faults.proxy.poller import Poller, Wants, make_poller

_MOST_PATIENCE_S = 3_600.0  # longer waits overflow epoll's milliseconds, so wake up each hour
_MOST_CALLS = 64  # per turn, so that a burst of API calls does not delay data


class LoopTimer:
    """A callback that is scheduled for a certain time."""

    __slots__ = ("callback", "when")

    def __init__(self, when: float, callback: Callable[[], None] | None) -> None:
        self.when = when
        self.callback = callback

    def __lt__(self, other: LoopTimer) -> bool:
        return self.when < other.when

    def cancel(self) -> None:
        """Cancel the callback; has no effect after it has run."""
        self.callback = None


class Loop:
    """Calls the callback `ready(bits)` of each watched descriptor; see the module."""

    def __init__(self, poller: Poller | None = None) -> None:
        self.poller = poller if poller is not None else make_poller()
        self.handlers: dict[int, Callable[[int], None]] = {}
        self.timers: list[LoopTimer] = []
        self.soon: deque[Callable[[], None]] = deque()
        """Callbacks to run in one of the next turns, in order; other threads use `submit`."""
        self.unread: deque[tuple[Callable[[bytes], None], bytes]] = deque()
        """Readers, each with bytes to read after this turn's events and before its timers."""
        self.running = False
        self.failed: Callable[[Exception], None] = _raise
        """Called with an unexpected exception from a callback; the other callbacks still run."""
        self._wake_read, self._wake_write = os.pipe()
        os.set_blocking(self._wake_read, False)
        os.set_blocking(self._wake_write, False)
        self.add(self._wake_read, lambda _: self._drain())

    def add(
        self, fd: int, ready: Callable[[int], None], wants: Wants = lambda: (True, False)
    ) -> None:
        """Watch `fd`.

        After each event, `ready` must read or write until it would block or `wants` says no.
        """
        self.handlers[fd] = ready
        self.poller.add(fd, wants)

    def remove(self, fd: int) -> None:
        """Stop watching `fd`; the caller must close it at once."""
        if self.handlers.pop(fd, None) is not None:
            self.poller.remove(fd)

    def at(self, when: float, callback: Callable[[], None]) -> LoopTimer:
        """Call `callback` at `when` (CLOCK_MONOTONIC seconds)."""
        timer = LoopTimer(when, callback)
        heapq.heappush(self.timers, timer)
        return timer

    def submit(self, command: Callable[[], None]) -> None:
        """Run `command` in the data thread. Safe to call from other threads and signal handlers."""
        self.soon.append(command)
        with suppress(BlockingIOError):  # the pipe is full, so the loop will wake up anyway
            os.write(self._wake_write, b"\0")

    @contextmanager
    def woken_by_signals(self) -> Iterator[None]:
        """Make every signal end the loop's wait, so that Python runs its handler.

        Only for the main thread.
        Otherwise, a signal that arrives just before the wait,
        or in another thread, waits for the next event.
        """
        before = signal.set_wakeup_fd(self._wake_write, warn_on_full_buffer=False)
        try:
            yield
        finally:
            signal.set_wakeup_fd(before)

    def run(self) -> None:
        """Run until `stop` is called."""
        self.running = True
        handlers = self.handlers
        poll = self.poller.poll
        while self.running:
            for fd, bits in poll(self._patience() if self.soon or self.timers else None):
                ready = handlers.get(fd)
                if ready is not None:
                    try:
                        ready(bits)
                    except Exception as error:
                        self.failed(error)
            if self.unread:
                self.catch_up()
            if self.timers:
                self._fire()
            if self.soon:
                for _ in range(min(len(self.soon), _MOST_CALLS)):
                    self._try(self.soon.popleft())

    def catch_up(self) -> None:
        """Pass the `unread` bytes to their readers now, in order."""
        unread = self.unread
        while unread:
            read, data = unread.popleft()
            try:
                read(data)
            except Exception as error:
                self.failed(error)

    def stop(self) -> None:
        """Make `run` return after the current turn."""
        self.running = False

    def close(self) -> None:
        """Close the loop's own descriptors."""
        self.poller.close()
        os.close(self._wake_read)
        os.close(self._wake_write)

    def _patience(self) -> float | None:
        if self.soon:
            return 0.0
        while self.timers and self.timers[0].callback is None:
            heapq.heappop(self.timers)
        if not self.timers:
            return None
        return min(max(0.0, self.timers[0].when - time.monotonic()), _MOST_PATIENCE_S)

    def _fire(self) -> None:
        now = time.monotonic()
        while self.timers and self.timers[0].when <= now:
            timer = heapq.heappop(self.timers)
            callback, timer.callback = timer.callback, None
            if callback is not None:
                self._try(callback)

    def _try(self, callback: Callable[[], None]) -> None:
        try:
            callback()
        except Exception as error:
            self.failed(error)

    def _drain(self) -> None:
        with suppress(BlockingIOError):
            while os.read(self._wake_read, 4096):
                pass


def _raise(error: Exception) -> None:
    raise error
