"""Containers with a size limit, in which a wire keeps what it knows about a connection."""

from __future__ import annotations

from collections import OrderedDict, deque
from typing import TypeVar

K = TypeVar("K")
T = TypeVar("T")


class Pending(deque[T]):
    """The requests that wait for an answer, oldest first, if answers come in that order.

    At most `limit` of them.
    If there are more, answers can no longer be matched to requests:
    the queue stays empty, and `lost` is the reason.
    The connection may still be readable, for instance if answers are encrypted.
    """

    __slots__ = ("limit", "lost")

    def __init__(self, limit: int = 65_536) -> None:
        super().__init__()
        self.limit = limit
        self.lost = ""

    def add(self, request: T) -> None:
        """Add a request that waits for an answer."""
        if len(self) >= self.limit:
            self.lose(f"more than {self.limit} requests without a reply")
        if not self.lost:
            self.append(request)

    def lose(self, reason: str) -> None:
        """Stop matching answers to requests."""
        self.lost = self.lost or reason
        self.clear()


class Recent(OrderedDict[K, T]):
    """A mapping that keeps only the `limit` items that were set last."""

    def __init__(self, limit: int = 4_096) -> None:
        super().__init__()
        self.limit = limit

    def __setitem__(self, key: K, value: T) -> None:
        super().__setitem__(key, value)
        self.move_to_end(key)
        if len(self) > self.limit:
            self.popitem(last=False)
