"""Keep the description's `traffic` from reaching the original, also outside of any test."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import ParamSpec, TypeVar

from straybit.chaos.errors import TargetError
from straybit.targets.announce import announce
from straybit.targets.compose.copying.guard.guard import OriginalGuard

P = ParamSpec("P")
T = TypeVar("T")


def guarded(function: Callable[P, T], guard: OriginalGuard | None) -> Callable[P, T]:
    """Wrap a function so that it cannot reach the original application, if `guard` is given."""
    if guard is None:
        return function

    def call(*arguments: P.args, **options: P.kwargs) -> T:
        with guard.active():
            return function(*arguments, **options)

    return call


@contextmanager
def advising(guard: OriginalGuard | None) -> Iterator[None]:
    """If the block fails, tell the user how a program reaches the copy's ports.

    The kernel gives no reason when it refuses a connection to the original.
    """
    try:
        yield
    except TargetError:
        announce(guard.describe_ways() if guard else "")
        raise
