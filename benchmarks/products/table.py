"""The table in docs/results/findings.md, from the reports that measure.py keeps.

Run this alone to write the table again from those reports.
"""

from __future__ import annotations

import re
import statistics
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from product import PRODUCTS, ROOT

from straybit.journal.records import SuiteTest
from straybit.journal.suite import FAILED, PASSED, SKIPPED
from straybit.report.write import load_result

PAGE = ROOT / "docs/results/findings.md"
REPORTS = ROOT / "straybit-out/products"
TABLE = re.compile(r"(?<=<!-- products -->\n).*(?=<!-- /products -->)", re.DOTALL)

SUITES = {"drafted": "as drafted", "writes": "with writes"}
FAULTS = {
    "a reboot": ("test_a_reboot", "test_all_comes_back"),
    "`down` and `up`": ("test_the_application_survives_down",),
    "a store is killed or restarted": (
        "test_a_killed_node",
        "test_a_rolling_restart",
        "test_a_killed_queue",
    ),
    "a service is killed or updated": ("test_a_killed_service", "test_an_update"),
    "a full disk": ("test_a_full_disk",),
    "bit rot": ("test_bit_rot",),
}
"""How the names of the tests in each column begin."""
COLUMNS = ("product", "suite", *FAULTS, "straybit", "runs", "seconds")
NO_TEST = "-"

Run = Sequence[SuiteTest]


def column_of(test: SuiteTest) -> str | None:
    """A test of the next update has none: it passes here, since there is nothing to update."""
    name = test.id.rpartition("::")[2]
    for column, beginnings in FAULTS.items():
        if name.startswith(beginnings):
            return column
    if name.startswith("test_the_next_update"):
        return None
    raise ValueError(f"The table has no column for {name}.")


def describe_test(test: SuiteTest) -> list[str]:
    """Return nothing for a pass, and otherwise the kinds of harm."""
    if test.status == PASSED:
        return []
    if test.status != FAILED:
        return ["no verdict"]
    risks = [risk for result in test.results if result.finding for risk in result.finding.risks]
    return [f"**{risk}**" for risk in risks or ["failed"]]


def describe_run(tests: Iterable[SuiteTest]) -> str:
    tried = [test for test in tests if test.status != SKIPPED]
    if not tried:
        return NO_TEST
    return ", ".join(sorted({words for test in tried for words in describe_test(test)})) or "passed"


def describe_cell(column: str, runs: Sequence[Run]) -> str:
    """The latest run comes last. A test that it no longer has is left out of the others."""
    ids = [test.id for test in runs[-1] if column_of(test) == column]
    results = dict.fromkeys(describe_run(test for test in run if test.id in ids) for run in runs)
    if len(results) > 1:
        return "varies: " + ", or ".join(results)

    (result,) = results
    verdicts = {(test.id, describe_run([test])) for run in runs for test in run if test.id in ids}
    return f"{result}; a test varies" if len(verdicts) > len(ids) else result


def format_row(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |\n"


def label(name: str, suite: str) -> list[str]:
    """Return the first two cells of a row."""
    return [f"{PRODUCTS[name]['name']} {PRODUCTS[name]['version']}", SUITES[suite]]


def read_row(name: str, suite: str, folders: Sequence[Path]) -> str:
    results = [load_result(folder) for folder in folders]
    if reasons := [result.incomplete for result in results if result.incomplete]:
        raise ValueError(f"A report of {name} is incomplete: {reasons[0]}")
    cells = [describe_cell(column, [result.tests for result in results]) for column in FAULTS]
    took_s = statistics.median(float((folder / "seconds").read_text()) for folder in folders)
    versions = ", ".join(sorted({result.straybit for result in results}))
    return format_row([*label(name, suite), *cells, versions, str(len(results)), f"{took_s:.0f}"])


def fill_page(page: str, reports: Mapping[tuple[str, str], Sequence[Path]]) -> str:
    """Return the page with new rows for each product and suite that has reports."""
    rows = [format_row(COLUMNS), format_row(["---"] * len(COLUMNS))]
    for name in PRODUCTS:
        for suite in SUITES:
            if folders := reports.get((name, suite)):
                rows.append(read_row(name, suite, folders))
            else:
                beginning = format_row(label(name, suite)).rstrip()
                rows += [row for row in page.splitlines(keepends=True) if row.startswith(beginning)]
    return TABLE.sub(lambda _: "".join(rows), page)


def write_page(measured: Iterable[str]) -> None:
    reports = {
        (name, suite): sorted(file.parent for file in REPORTS.glob(f"{name}/*/{suite}/seconds"))
        for name in measured
        for suite in SUITES
    }
    PAGE.write_text(fill_page(PAGE.read_text(), reports))
    print(f"Wrote the table in {PAGE.relative_to(ROOT)}.")


if __name__ == "__main__":
    write_page(PRODUCTS)
