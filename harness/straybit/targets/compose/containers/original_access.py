"""Who may reach the original while its copy is tested: straybit's drivers, and no test."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Protocol

_readers: list[None] = []
"""A list with one entry for each block of `reading_original` that is running."""


class AccessGuard(Protocol):
    """Keeps the user's code from the original."""

    def active(self) -> AbstractContextManager[None]:
        """Guard all threads against reaching the original during the block.

        Blocks may overlap. Raises EngineError.
        """

    def describe_ways(self) -> str:
        """Return advice if a program of the latest block was kept from some ports."""


@contextmanager
def reading_original() -> Iterator[None]:
    """Let straybit's drivers connect to the addresses of the original's containers."""
    _readers.append(None)
    try:
        yield
    finally:
        _readers.pop()


def is_reading_original() -> bool:
    """Return whether any thread is in a block of `reading_original`."""
    return bool(_readers)
