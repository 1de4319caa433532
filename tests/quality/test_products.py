"""The table of real products says no more than its reports do."""

import importlib
from pathlib import Path

import pytest

from straybit.journal.records import Finding, PytestResult, SuiteTest

FOLDER = Path(__file__).parents[2] / "benchmarks/products"
REBOOT = "a reboot"


@pytest.fixture
def table(monkeypatch):
    monkeypatch.syspath_prepend(FOLDER)
    return importlib.import_module("table")


def reboot(status, *risks, name="is_fine"):
    finding = Finding(sentence="", risks=risks) if risks else None
    results = (PytestResult(status=status, finding=finding),)
    return SuiteTest(id=f"test_chaos.py::test_a_reboot_{name}", status=status, results=results)


@pytest.mark.parametrize(
    ("runs", "cell"),
    [
        ([[reboot("passed")], [reboot("passed")]], "passed"),
        ([[reboot("passed"), reboot("failed", "lost writes", name="b")]], "**lost writes**"),
        ([[reboot("passed"), reboot("error", name="b")]], "no verdict"),
        ([[reboot("failed", "crash")], [reboot("passed")]], "varies: **crash**, or passed"),
        ([[reboot("skipped")]], "-"),
        ([[reboot("passed"), reboot("error", name="b")], [reboot("passed")]], "passed"),
        (
            [
                [reboot("failed", "crash"), reboot("passed", name="b")],
                [reboot("failed", "crash"), reboot("failed", "crash", name="b")],
            ],
            "**crash**; a test varies",
        ),
    ],
)
def test_a_cell_has_the_worst_test_of_each_run(table, runs, cell):
    """A skipped test is no pass, and one that always fails hides no other that varies."""
    assert table.describe_cell(REBOOT, runs) == cell


def test_a_test_without_a_column_is_refused(table):
    """Its failure would be missing from the table."""
    with pytest.raises(ValueError, match="no column for test_new"):
        table.describe_cell(REBOOT, [[SuiteTest(id="test_chaos.py::test_new", status="failed")]])


def test_the_next_update_needs_no_column(table):
    """Each suite has the tests of the next update, and no product has an update."""
    update = SuiteTest(id="test_chaos.py::test_the_next_update_keeps_the_data", status="passed")
    assert table.describe_cell(REBOOT, [[reboot("passed"), update]]) == "passed"


def test_the_page_has_only_rows_of_todays_products(table):
    """Its columns and versions are today's; if not, run `make products`."""
    page = table.PAGE.read_text()
    assert table.fill_page(page, {}) == page


def test_the_rate_of_false_alarms_counts_the_cells_of_the_table(table):
    """After a new measurement, each new red cell must be confirmed by hand."""
    page = table.PAGE.read_text()
    rows = table.TABLE.search(page)[0].splitlines()[2:]
    cells = [cell for row in rows for cell in row.split(" | ")[2 : 2 + len(table.FAULTS)]]
    tested = [cell for cell in cells if cell != table.NO_TEST]
    red = [cell for cell in tested if "**" in cell]
    assert f"Of the {len(tested)} cells with a test, {len(red)} are red" in page
