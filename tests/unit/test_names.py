"""A public class name, `judge` and `TABLE` each mean one thing in the whole tree."""

import re
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).parents[2]
SHARED = {"Part": 2, "Trial": 2}
"""How many classes may share a name. Users import both of these, so neither can be renamed."""


def shared_names(root):
    """Return the modules that define each shared name,
    leaving out those that imitate earlier releases.
    """
    homes = defaultdict(list)
    for path in sorted(
        path for top in ("faults", "harness", "nodes") for path in (root / top).rglob("*.py")
    ):
        module = path.relative_to(root).with_suffix("")
        if not {"compat", "released"} & set(module.parts):
            for name in re.findall(
                r"^(?:class (?=[A-Z])|def (?=judge\b)|(?=TABLE\b))(\w+)",
                path.read_text(),
                re.MULTILINE,
            ):
                homes[name].append(module.as_posix())
    return {name: modules for name, modules in homes.items() if len(modules) > 1}


def test_no_class_name_stands_for_two_things():
    """Public class names are unique; give a new class its own name or a leading underscore."""
    assert {
        name: homes
        for name, homes in shared_names(ROOT).items()
        if len(homes) > SHARED.get(name, 1)
    } == {}


def test_a_shared_name_is_found(tmp_path):
    """A name that two modules define is found, unless it is private."""
    for top in ("faults", "nodes"):
        (tmp_path / top).mkdir()
        (tmp_path / top / "a.py").write_text(
            "class Row: ...\nclass _Cell: ...\nTABLE = ()\ndef judge(): ...\n"
        )
    assert shared_names(tmp_path) == {
        name: ["faults/a", "nodes/a"] for name in ("Row", "TABLE", "judge")
    }
