"""The variables that choose an engine or a project, as the user has set them.

straybit changes them for the user's tests, and must itself go on using the user's values.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

_overrides: dict[object, Mapping[str, str | None]] = {}
"""The variables of each active `overriding`, from the earliest one."""
_users_values: dict[str, str | None] = {}


class OwnEnvironment(dict[str, str]):
    """The environment of a program that straybit runs for itself, and not for a test."""


def users_values() -> dict[str, str | None]:
    """Return the value that the user gave to each overridden variable. None stands for unset."""
    return dict(_users_values)


def users_environment(changes: Mapping[str, str | None] = {}) -> OwnEnvironment:
    """Return the environment without the effect of `overriding`, and with these changes."""
    return OwnEnvironment(changed(os.environ, {**users_values(), **changes}))


def changed(environment: Mapping[str, str], changes: Mapping[str, str | None]) -> dict[str, str]:
    """Return an environment with some changes. None unsets a variable."""
    return {name: value for name, value in {**environment, **changes}.items() if value is not None}


@contextmanager
def overriding(variables: Mapping[str, str | None]) -> Iterator[None]:
    """Change the environment of this process during the block. None unsets a variable.

    Blocks may end in any order. A value that the user sets during the block stays.
    """
    key = object()
    for name in variables:
        _users_values.setdefault(name, os.environ.get(name))
    _overrides[key] = variables
    try:
        _assign(variables)
        yield
    finally:
        del _overrides[key]
        others = {name: value for one in _overrides.values() for name, value in one.items()}
        for name, value in variables.items():
            earlier = others[name] if name in others else _users_values.pop(name)
            if os.environ.get(name) == value:
                _assign({name: earlier})


def _assign(variables: Mapping[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
