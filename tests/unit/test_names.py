"""An exported class name means one thing. Internal classes may share a name."""

import importlib
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

ROOT = Path(__file__).parents[2]
RELEASED_TWICE = {"Part", "Trial"}
"""Users import two classes of each of these names, so neither can be renamed."""


def exporting_modules():
    """Yield the modules that have `__all__`."""
    for top in ("faults", "harness", "nodes"):
        for path in sorted((ROOT / top).rglob("*.py")):
            parts = path.relative_to(ROOT / top).with_suffix("").parts
            if "\n__all__ = " in path.read_text():
                yield importlib.import_module(".".join(parts).removesuffix(".__init__"))


def shared_names(modules):
    """Return the names under which `modules` export different classes."""
    classes = defaultdict(set)
    for module in modules:
        for name in module.__all__:
            exported = getattr(module, name)
            if isinstance(exported, type):
                classes[name].add(exported)
    return {name for name in classes if len(classes[name]) > 1}


def test_no_exported_name_stands_for_two_classes():
    """Users can import any two classes side by side."""
    modules = list(exporting_modules())
    assert "straybit" in [module.__name__ for module in modules]
    assert shared_names(modules) <= RELEASED_TWICE


def test_a_shared_name_is_found():
    """Neither an internal name nor one class that two modules export counts."""
    first = SimpleNamespace(__all__=["Row", "Key"], Row=list, Key=str, Cell=int)
    second = SimpleNamespace(__all__=["Row", "Key"], Row=tuple, Key=str, Cell=float)
    assert shared_names([first, second]) == {"Row"}
