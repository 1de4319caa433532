"""What a wire remembers about a connection, such as requests by their id, within a limit."""

from __future__ import annotations

from collections import OrderedDict
from typing import TypeVar

K = TypeVar("K")
T = TypeVar("T")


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
