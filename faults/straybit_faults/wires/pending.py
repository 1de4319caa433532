"""Requests that wait for an answer; answers arrive in the order of the requests."""

from __future__ import annotations

from collections import deque
from typing import TypeVar

T = TypeVar("T")


class Pending(deque[T]):
    """Data about each pending request, oldest first; at most `limit` of them.

    If there are more, answers can no longer be matched to requests: the queue stays empty, and `lost` is the reason.
    The connection may still be readable, for instance if answers are encrypted.
    """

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
