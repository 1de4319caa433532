"""Detect context managers that a test created but never entered.

Without `with`, a call such as `cluster.expect_recovery()` does nothing, and the test would pass.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import TypeVar

T = TypeVar("T")


class WithBlocks:
    """Tracks the context managers that `cluster` gave a test, to find those never entered."""

    def __init__(self) -> None:
        self._unentered: dict[AbstractContextManager[object], str] = {}

    def track(self, method: str, manager: AbstractContextManager[T]) -> AbstractContextManager[T]:
        """Wrap a context manager, to record whether the test ever enters it.

        `method` is the name of the method of `cluster` that returned it.
        """

        @contextmanager
        def tracked() -> Iterator[T]:
            self._unentered.pop(manager, None)
            with manager as value:
                yield value

        self._unentered[manager] = method
        return tracked()

    def explain_unentered(self) -> str:
        """Return an error message if a context manager was never entered, otherwise ""."""
        if not self._unentered:
            return ""
        method = next(iter(self._unentered.values()))
        return (
            f"cluster.{method}() did nothing, because it was called without `with`. "
            f"Write `with cluster.{method}(...):`."
        )
