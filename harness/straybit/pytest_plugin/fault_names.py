"""Tell before a test whether it has a kind of fault, such as `Disaster`.

This only saves time. A test whose `Disaster` is not found here runs again once it gets there.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from types import CodeType, FunctionType

import pytest


def uses_fault(item: pytest.Item, kind: type) -> bool:
    """Look at the parameters of a test, at its code, and at the functions of its own module."""
    is_value = any(value is kind or isinstance(value, kind) for value, _ in _walk(item))
    return is_value or uses_name(item, kind.__name__)


def uses_name(item: pytest.Item, name: str) -> bool:
    """Return whether a test, or a function of its own module that it calls, mentions a name."""
    return any(name in names for _, names in _walk(item))


def _walk(item: pytest.Item) -> Iterator[tuple[object, list[str]]]:
    """Yield each value that a test uses, with the names in it if it is a function of its module."""
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    test = inspect.unwrap(getattr(item, "function", uses_fault))
    values: list[object] = [test, *parameters.values()]
    seen = set()
    for value in values:
        names = []
        is_own = isinstance(value, FunctionType) and value.__module__ == test.__module__
        if is_own and isinstance(value, FunctionType) and value not in seen:
            seen.add(value)
            names = list(_names_in(value.__code__))
            values += [value.__globals__.get(name) for name in names]
        yield value, names


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
