"""Readiness of descriptors: edge-triggered epoll, or `selectors` on systems without it."""

from __future__ import annotations

import select
import selectors
import sys
from collections.abc import Callable

READ, WRITE, ERROR, HANGUP = 0x1, 0x4, 0x8 | 0x10, 0x2000 | 0x2
"""The bits of an event, as in epoll: readable, writable, broken, and hung up or urgent data.

With the last one, a short read does not mean that no data is left:
a read ends before urgent data (tcp(7)).
"""

Wants = Callable[[], tuple[bool, bool]]
"""Returns whether a descriptor is to be watched for reading, and for writing."""

_MS = 0.001
_HAIR = 1e-5  # subtracted so that rounding up gives the intended millisecond

_MOST = 512  # events per call; limits the delay of timers and commands


class EpollPoller:
    """Registers each descriptor once for all events, so back-pressure needs no system call."""

    def __init__(self) -> None:
        self._epoll = select.epoll()
        self._mask = (
            select.EPOLLIN | select.EPOLLOUT | select.EPOLLRDHUP | select.EPOLLPRI | select.EPOLLET
        )
        self.close = self._epoll.close

    def add(self, fd: int, _: Wants) -> None:
        """Register `fd` for its whole lifetime."""
        self._epoll.register(fd, self._mask)

    def remove(self, fd: int) -> None:
        """Do nothing: closing a descriptor removes it."""

    def poll(self, timeout: float | None) -> list[tuple[int, int]]:
        """Return up to 512 events; may return slightly early, but never late.

        epoll takes milliseconds and rounds up, which is too coarse for a latency toxic.
        This method therefore uses epoll for whole milliseconds,
        and select(2) on epoll's descriptor for the rest.
        """
        if timeout is None or timeout <= 0:
            return self._epoll.poll(timeout, _MOST)
        if timeout >= _MS:
            return self._epoll.poll(int(timeout / _MS) * _MS - _HAIR, _MOST)
        select.select((self._epoll,), (), (), timeout)
        return self._epoll.poll(0, _MOST)


class SelectorPoller:
    """Updates the events of every descriptor before each poll, so its cost grows with their number.

    Without that, a descriptor that cannot be served yet would be reported as ready again and again.
    """

    def __init__(self) -> None:
        self._selector = selectors.DefaultSelector()
        self._wants: dict[int, Wants] = {}
        self.close = self._selector.close

    def add(self, fd: int, wants: Wants) -> None:
        """Watch `fd` for what `wants` returns."""
        self._wants[fd] = wants

    def remove(self, fd: int) -> None:
        """Stop watching `fd`."""
        del self._wants[fd]
        self._watch(fd, 0)

    def _watch(self, fd: int, events: int) -> None:
        watched = self._selector.get_map().get(fd)
        if events == (watched.events if watched is not None else 0):
            return
        if watched is not None:
            self._selector.unregister(fd)
        if events:
            self._selector.register(fd, events)

    def poll(self, timeout: float | None) -> list[tuple[int, int]]:
        """Return the events with the same bits as epoll."""
        for fd, wants in self._wants.items():
            reads, writes = wants()
            self._watch(fd, selectors.EVENT_READ * reads | selectors.EVENT_WRITE * writes)
        ready = self._selector.select(timeout)
        return [
            (key.fd, (READ if mask & 1 else 0) | (WRITE if mask & 2 else 0)) for key, mask in ready
        ]


Poller = EpollPoller | SelectorPoller


def make_poller() -> Poller:
    """Return the best poller for this platform."""
    return EpollPoller() if sys.platform == "linux" else SelectorPoller()
