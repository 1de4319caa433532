"""Fill the tables of these pages that come from the code: `python docs/tables.py`.

A test fails if one is out of date.
A table stands between `<!-- NAME -->` and `<!-- /NAME -->`,
so that pages are complete wherever they are read.
"""

import ast
import re
from collections.abc import Callable, Iterable
from importlib.metadata import entry_points
from pathlib import Path

from straybit import pytest_plugin
from straybit.check.pytest.options import CHECK_OPTIONS
from straybit.outcome import DANGEROUS, TABLE
from straybit_faults.wires import find_wire
from straybit_faults.wires.registry import GROUP

DOCS = Path(__file__).parent
MAX_KINDS = 9
"""Kinds of message in the table of wires."""
INTERNAL_FIXTURES = {"straybit_links", "straybit_systems"}
"""Fixtures that only other fixtures use."""


def table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    """A Markdown table."""
    lines = (head, ("---",) * len(head), *rows)
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def options(known: Iterable[tuple[str, str, str]]) -> str:
    """Options of the pytest plugin."""
    rows = (
        (f"`--straybit-{name}`", f"`{default}`" if default else "", text)
        for name, default, text in known
    )
    return table(("option", "default", "meaning"), rows)


def fixtures() -> str:
    """Fixtures that a user overrides or requests, with the first paragraph of their docstrings."""
    source = ast.parse(Path(pytest_plugin.__file__).read_text())
    rows = []
    for node in source.body:
        if not isinstance(node, ast.FunctionDef) or node.name in INTERNAL_FIXTURES:
            continue
        if any("pytest.fixture" in ast.unparse(decorator) for decorator in node.decorator_list):
            first_paragraph = (ast.get_docstring(node) or "").split("\n\n")[0]
            rows.append((f"`{node.name}`", first_paragraph.replace("\n", " ")))
    return table(("fixture", "meaning"), sorted(rows))


def outcomes() -> str:
    """Every outcome, with the dangerous ones marked."""
    rows = ((row.outcome, row.meaning, "yes" if row.outcome in DANGEROUS else "") for row in TABLE)
    return table(("outcome", "meaning", "dangerous"), rows)


def wires() -> str:
    """Every installed wire with its first messages; not those that a test has added."""
    rows = []
    for name in sorted(entry_points(group=GROUP).names):
        kinds = [f"`{kind}`" for kind in find_wire(name).kinds]
        if len(kinds) > MAX_KINDS:
            kinds[MAX_KINDS:] = ["..."]
        rows.append((f"`{name}`", ", ".join(kinds)))
    return table(("wire", "messages"), rows)


TABLES: dict[str, Callable[[], str]] = {
    "options": lambda: options(
        [*((name, "", text) for name, text in pytest_plugin.FLAGS), *pytest_plugin.OPTIONS]
    ),
    "check-options": lambda: options(CHECK_OPTIONS),
    "fixtures": fixtures,
    "outcomes": outcomes,
    "wires": wires,
}


def filled(page: str) -> str:
    """The page with each of its tables made anew."""
    for name, made in TABLES.items():
        if f"<!-- {name} -->" in page:
            block = f"<!-- {name} -->\n{made()}<!-- /{name} -->"
            page = re.sub(
                f"<!-- {name} -->.*<!-- /{name} -->",
                lambda _, block=block: block,
                page,
                flags=re.DOTALL,
            )
    return page


if __name__ == "__main__":
    for path in DOCS.rglob("*.md"):
        path.write_text(filled(path.read_text()))
