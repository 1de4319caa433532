"""Import straybit's own modules without pytest's rewriting of assertions.

pytest rewrites every module of a plugin's distribution, and keeps a bytecode cache of its own.
For straybit's 900 modules, that costs each worker several seconds in the first run of an
installation, and about one in later runs. Only the drivers' contract has assertions for users.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

import pytest

_PACKAGES = ("straybit.", "straybit_faults.", "straybit_nodes.")
_WITH_TESTS = "straybit.drivers.contract"


class _PlainFinder:
    """An import finder that loads straybit's modules without pytest's rewriting of assertions."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None, /
    ) -> ModuleSpec | None:
        if name.startswith(_PACKAGES) and not name.startswith(_WITH_TESTS):
            return PathFinder.find_spec(name, path, target)
        return None


def import_plainly(config: pytest.Config) -> None:
    """Import straybit's modules without pytest's rewriting of assertions, until the run ends."""
    finder = _PlainFinder()
    sys.meta_path.insert(0, finder)
    config.add_cleanup(lambda: sys.meta_path.remove(finder))
