"""Find a target by its compose file, by `MODULE:ATTR`, or by the name of an entry point in `straybit.targets`."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.metadata import entry_points
from pathlib import Path

from straybit.target import Target
from straybit.targets.compose.target import Compose
from straybit.trial.errors import TargetError
from straybit_faults.names import what_there_is

GROUP = "straybit.targets"


def find_target(name: str) -> Target | Compose:
    """Return the target called `name`. If it is a class, call it without arguments. Raises TargetError."""
    if name.endswith((".yaml", ".yml")):
        return Compose(name)
    installed = {entry.name: entry for entry in entry_points(group=GROUP)}
    if ":" not in name and name not in installed:
        there = f"; {what_there_is(name, installed, 'installed are')}" if installed else ""
        raise TargetError(f"there is no target {name!r}{there}; give MODULE:ATTR, such as shop:Shop")
    if str(Path.cwd()) not in sys.path:
        sys.path.insert(0, str(Path.cwd()))  # as `python -m` does
    try:
        module, _, attribute = name.partition(":")
        found = getattr(import_module(module), attribute) if attribute else installed[name].load()
        target: Target | Compose = found() if isinstance(found, type) else found
    except Exception as error:
        raise TargetError(f"target {name!r} cannot be loaded: {type(error).__name__}: {error}") from error
    if not isinstance(target, Compose) and not callable(getattr(target, "start", None)):
        raise TargetError(f"target {name!r} has no method start(backend)")
    return target
