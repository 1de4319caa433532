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
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    test = inspect.unwrap(getattr(item, "function", uses_fault))
    values: list[object] = [test, *parameters.values()]
    seen = set()
    for value in values:
        if value is kind or isinstance(value, kind):
            return True
        is_own = isinstance(value, FunctionType) and value.__module__ == test.__module__
        if is_own and isinstance(value, FunctionType) and value not in seen:
            seen.add(value)
            names = list(_names_in(value.__code__))
            if kind.__name__ in names:
                return True
            values += [value.__globals__.get(name) for name in names]
    return False


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
