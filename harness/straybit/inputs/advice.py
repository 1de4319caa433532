"""Options in error messages, spelled for the program that the user has started."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

MAKE_VARIABLE = "STRAYBIT_FROM_MAKE"
"""Set by the targets of straybit's Makefile that take `BACKEND`."""

# Not a context variable, because errors are also raised in other threads.
_is_for_pytest = False


@contextmanager
def for_pytest() -> Iterator[None]:
    """Name pytest's options in this block, instead of those of the command line."""
    global _is_for_pytest  # noqa: PLW0603 - a process has one user
    before, _is_for_pytest = _is_for_pytest, True
    try:
        yield
    finally:
        _is_for_pytest = before


def option(name: str, value: str) -> str:
    """Return an option that both the command line and the plugin have."""
    return f"--straybit-{name}={value}" if _is_for_pytest else f"--{name} {value}"


def backend_option(backend: str) -> str:
    """Return the argument that chooses a backend."""
    if os.environ.get(MAKE_VARIABLE):
        return f"BACKEND={backend}"
    return option("backend", backend)


def file_option() -> str:
    """Return the option that names a compose file."""
    return "--straybit-target" if _is_for_pytest else "--file"


def permission(key: str, names: Iterable[str]) -> str:
    """Return the ways to add names to a list of `x-straybit`, such as `may_restart`."""
    names = list(names)
    in_file = f"with `{key}: [{', '.join(names)}]` in x-straybit"
    if _is_for_pytest:
        return in_file
    options = " ".join(option(key.replace("_", "-"), name) for name in names)
    return f"{in_file}, or {options}"
