"""Fill the tables of these pages that come from the code: `python docs/tables.py`.

A test fails if one is out of date.
A table stands between `<!-- NAME -->` and `<!-- /NAME -->`,
so that pages are complete wherever they are read.
"""

import ast
import re
import runpy
from collections.abc import Callable, Iterable
from pathlib import Path

from straybit import pytest_plugin
from straybit.apps.scan.pytest.options import CHECK_OPTIONS
from straybit.apps.scan.report.legend import RESULT_LEGEND
from straybit.chaos.checkers.table import CHECKERS
from straybit.cli import COMMANDS
from straybit.outcome import DANGEROUS, TABLE
from straybit.pytest_plugin.options import FLAGS, OPTIONS

DOCS = Path(__file__).parent
INTERNAL_FIXTURES = {"straybit_links", "straybit_systems"}
"""Fixtures that only other fixtures use."""
CHECKER_FINDINGS = {
    "validity": "a reason why the trial has no verdict",
    "state": "a wrong or lost value in the state of a node",
    "rot": "wrong data from a damaged file",
    "trace": "a wrong value that a node sent on",
    "answers": "a wrong answer to the test, or to the traffic of a flip",
    "restore": "a [restored backup](../guides/backups.md) that lacks data, or is not of one moment",
    "ledger": "an acknowledged write of the workload that is missing or changed",
    "hot-keys": "harm to a key of [the mixed workload](../guides/data.md)",
    "messages": "harm to the messages of [a broker](../guides/data.md#brokers)",
    "transactions": "an [anomaly](../guides/data.md#anomalies) that the isolation level rules out",
    "own-data": "harm to [your own data](../reference/description.md#your-own-data)",
    "liveness": "a crash or a hang",
    "recovery": "a recovery that was late, or never came",
    "detection": "a check that noticed the fault",
    "unanswered": "a request that got no answer, or that ended with an error",
    "no-harm": "none of these",
}
"""What each checker finds. The names and their order come from `CHECKERS`."""
STORE_PAGES = runpy.run_path(str(DOCS / "store_pages.py"))
table = STORE_PAGES["table"]


def options(known: Iterable[tuple[str, str, str]]) -> str:
    """Options of the pytest plugin."""
    rows = (
        (f"`--straybit-{name}`", f"`{default}`" if default else "", text)
        for name, default, text in known
    )
    return table(("option", "default", "meaning"), rows)


def fixtures() -> str:
    """Fixtures that a user overrides or requests, with the first paragraph of their docstrings."""
    modules = (pytest_plugin.fixtures, pytest_plugin.cluster_fixture)
    source = ast.parse("".join(Path(module.__file__).read_text() for module in modules))
    rows = []
    for node in source.body:
        if not isinstance(node, ast.FunctionDef) or node.name in INTERNAL_FIXTURES:
            continue
        if any("pytest.fixture" in ast.unparse(decorator) for decorator in node.decorator_list):
            first_paragraph = (ast.get_docstring(node) or "").split("\n\n")[0]
            rows.append((f"`{node.name}`", first_paragraph.replace("\n", " ")))
    return table(("fixture", "meaning"), sorted(rows))


def commands() -> str:
    """The commands, as `straybit --help` describes them."""
    rows = ((f"`straybit {name}`", text) for name, text in COMMANDS.items())
    return table(("command", "purpose"), rows)


def outcomes() -> str:
    """Every outcome, with the dangerous ones marked."""
    rows = (
        (row.outcome.words, row.meaning, "yes" if row.outcome in DANGEROUS else "") for row in TABLE
    )
    return table(("outcome", "meaning", "dangerous"), rows)


def flips() -> str:
    """The results of a flip in a check, in the words and order of its report."""
    return table(("result", "meaning"), RESULT_LEGEND.items())


def checkers() -> str:
    """The names that `decided_by` can have, in the order in which the checkers are asked."""
    names = ["validity", *CHECKERS]  # the others only judge a valid trial
    if mismatched := CHECKER_FINDINGS.keys() ^ names:
        raise LookupError(
            f"CHECKER_FINDINGS does not match the checkers. Add or remove {sorted(mismatched)}."
        )
    return table(("checker", "finds"), ((f"`{name}`", CHECKER_FINDINGS[name]) for name in names))


TABLES: dict[str, Callable[[], str]] = {
    "options": lambda: options([*((name, "", text) for name, text in FLAGS), *OPTIONS]),
    "check-options": lambda: options(CHECK_OPTIONS),
    "commands": commands,
    "api": runpy.run_path(str(DOCS / "api_reference.py"))["reference"],
    "fixtures": fixtures,
    "outcomes": outcomes,
    "flips": flips,
    "checkers": checkers,
    **STORE_PAGES["blocks"](),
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
        old = path.read_text()
        if (new := filled(old)) != old:
            path.write_text(new)
