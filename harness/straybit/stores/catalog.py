"""Find the installed stores. Each is a package in the entry-point group `straybit.stores`.

A driver, and with it its library, is imported only when it is needed.
All functions raise TargetError for a store that cannot be loaded. Skipping it would leave its
containers untested.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Mapping
from functools import cache
from importlib import import_module
from importlib.metadata import PackageNotFoundError, entry_points, version
from importlib.resources import files
from typing import Any, NamedTuple

import msgspec

from straybit.chaos.errors import TargetError
from straybit.stores.driver import Driver
from straybit.stores.facts import KnownStore

GROUP = "straybit.stores"
_DECODING = threading.Lock()
"""msgspec may crash the process if two threads decode a type for the first time."""


class _Folder(NamedTuple):
    package: str
    facts: KnownStore


def known_stores() -> tuple[KnownStore, ...]:
    """Return the facts of all stores, in the order of their entry points' names."""
    return tuple(folder.facts for folder in _folders())


def known_kinds() -> list[str]:
    """Return what a description may give as the `kind` of a store."""
    return sorted(_folders_by_kind())


def facts_for(kind: str) -> KnownStore:
    """Return the facts for one of the `known_kinds`."""
    return _folders_by_kind()[kind].facts


def driver_for(kind: str) -> type[Driver[Any, Any]]:
    """Return the driver for one of the `known_kinds`."""
    package, facts = _folders_by_kind()[kind]
    for library, minimum in facts.libraries.items():
        _require_library(library, minimum)
    try:
        driver: type[Driver[Any, Any]] = import_module(f"{package}.driver").DRIVER
    except Exception as error:  # a later version of a library can raise anything
        problem = f"the driver of {facts.name} cannot be loaded: {error}"
        raise TargetError(with_library_advice(kind, problem)) from error
    return driver


def with_library_advice(kind: str, problem: str) -> str:
    """Add the versions that the driver is known to work with, if later ones are installed."""
    for library, minimum in facts_for(kind).libraries.items():
        installed = version(library)
        if _numbers_in(installed) > _numbers_in(minimum):
            problem = (
                f"{problem.removesuffix('.')}. This environment has {library} {installed}. "
                f"If that is the cause, install {library}=={minimum}, which works with the driver."
            )
    return problem


@cache
def _folders() -> tuple[_Folder, ...]:
    entries = sorted(entry_points(group=GROUP), key=lambda entry: entry.name)
    if not entries:
        raise TargetError(f"the entry points of {GROUP} are missing. Install straybit again.")
    return tuple(_Folder(entry.module, _read_facts(entry.module)) for entry in entries)


def _read_facts(package: str) -> KnownStore:
    try:
        text = files(package).joinpath("facts.toml").read_text(encoding="utf-8-sig")
        with _DECODING:
            return msgspec.toml.decode(text, type=KnownStore)
    except Exception as error:  # this imports another project's package
        raise TargetError(
            f"facts.toml of the store {package} cannot be read: {error}. "
            "Correct it, or uninstall that package."
        ) from error


def _folders_by_kind() -> Mapping[str, _Folder]:
    by_kind: dict[str, _Folder] = {}
    for folder in _folders():
        for kind in filter(None, [folder.facts.kind, *folder.facts.other_kinds]):
            owner = by_kind.setdefault(kind, folder)
            if owner.package != folder.package:
                raise TargetError(
                    f"the stores {owner.package} and {folder.package} both have the kind {kind}. "
                    "Rename or uninstall one."
                )
    return by_kind


def _require_library(name: str, minimum: str) -> None:
    need = f"straybit's driver needs {name} {minimum}"
    try:
        installed = version(name)
    except PackageNotFoundError:
        raise TargetError(f"{need}. Install it.") from None
    if _numbers_in(installed) < _numbers_in(minimum):
        raise TargetError(
            f"{need}, and this environment has {installed}. "
            "Upgrade it, or install straybit in an environment of its own."
        )


def _numbers_in(text: str) -> list[int]:
    return list(map(int, re.findall(r"\d+", text)))
