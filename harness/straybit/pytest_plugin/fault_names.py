"""Tell from a test's code whether it uses a kind of fault, such as `Disaster`, or a method.

For faults, this only saves time. A test whose `Disaster` is not found here runs again once it gets
there.
"""

from __future__ import annotations

import inspect
import sysconfig
from collections.abc import Iterator, Sequence
from types import CodeType, FunctionType, MethodType, ModuleType

import pytest

_LIBRARIES = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))
_OWN_PACKAGES = ("straybit", "straybit_faults", "straybit_nodes")


def uses_fault(item: pytest.Item, kind: type) -> bool:
    """Return whether a test uses a class of fault, as a parameter or by name in its code."""
    return any(
        value is kind or isinstance(value, kind) or kind.__name__ in names
        for value, names in _walk(item)
    )


def uses_name(item: pytest.Item, name: str) -> bool:
    """Return whether an identifier occurs in the code of a test or of its fixtures.

    The user's functions that they call are searched, too.
    """
    info = getattr(item, "_fixtureinfo", None)  # pytest has no public way to ask
    definitions = info.name2fixturedefs.values() if info else ()
    fixtures = [overriding.func for *_, overriding in definitions]
    return any(name in names for _, names in _walk(item, fixtures))


def _walk(item: pytest.Item, fixtures: Sequence[object] = ()) -> Iterator[tuple[object, list[str]]]:
    """Yield each object that a test's code refers to, directly or through the user's functions.

    Each object is paired with a list. If the object is the test or one of the user's functions,
    that list has the identifiers in its code; otherwise it is empty.
    """
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    test = inspect.unwrap(getattr(item, "function", uses_fault))
    values: list[object] = [test, *parameters.values(), *fixtures]
    seen = set()
    for value in values:
        names = []
        function = _as_function(value)
        if function and function not in seen and (function is test or _is_projects(function)):
            seen.add(function)
            names = list(_names_in(function.__code__))
            used = [function.__globals__.get(name) for name in names]
            values += [*used, *_members([*used, getattr(item, "cls", None)], names)]
        yield value, names


def _as_function(value: object) -> FunctionType | None:
    if not isinstance(value, FunctionType | MethodType | staticmethod | classmethod):
        return None
    function = inspect.unwrap(getattr(value, "__func__", value))  # type: ignore[arg-type]
    return function if isinstance(function, FunctionType) else None


def _is_projects(function: FunctionType) -> bool:
    package = (function.__module__ or "").partition(".")[0]
    return not (package in _OWN_PACKAGES or function.__code__.co_filename.startswith(_LIBRARIES))


def _members(owners: Sequence[object], names: Sequence[str]) -> Iterator[object]:
    """Yield the attributes with the given names from each of several modules and classes."""
    for owner in owners:
        if isinstance(owner, ModuleType | type):
            yield from (inspect.getattr_static(owner, name, None) for name in names)


def _names_in(code: CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
