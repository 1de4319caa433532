"""Who may reach the original while its copy is tested: straybit's drivers, and no test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Protocol

_readers: list[None] = []
"""A list with one entry for each block of `reading_original` that is running."""


class AccessGuard(Protocol):
    """Keeps the user's tests from reaching the original application while a copy is tested."""

    def active(self) -> AbstractContextManager[None]:
        """Keep all threads from reaching the original application during the `with` block.

        Blocks may overlap. Raises EngineError.
        """

    def describe_ways(self) -> str:
        """Return advice on reaching the copy, if a child process was denied the original's ports.

        Only the latest `with` block of `active` counts.
        """


@contextmanager
def reading_original() -> Iterator[None]:
    """Allow connections to the original's containers during the block, for straybit's drivers."""
    _readers.append(None)
    try:
        yield
    finally:
        _readers.pop()


def is_reading_original() -> bool:
    """Return whether straybit's drivers may connect to the original's containers right now."""
    return bool(_readers)
