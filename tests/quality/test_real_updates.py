"""The table of real updates says no more than straybit and the witness have said."""

import importlib
from dataclasses import replace
from pathlib import Path

import pytest

from straybit.chaos.update_rehearsal import CAN_GO_BACK
from straybit.journal.data_checks import DataCheck
from straybit.journal.records import SuiteTest

FOLDER = Path(__file__).parents[2] / "benchmarks/products"
EMPTY_PAGE = "<!-- updates -->\n<!-- /updates -->\n"


@pytest.fixture
def table(monkeypatch):
    monkeypatch.syspath_prepend(FOLDER)
    return importlib.import_module("update_table")


@pytest.fixture
def measurement(table):
    """An update that passes with one name, and whose old version then does not start."""
    passed = SuiteTest(
        id="update",
        status="passed",
        data=(DataCheck(summary="", own_compared={"value": 1200, "file": 3}),),
        update_notes=(CAN_GO_BACK,),
    )
    release = importlib.import_module("update_images").Release
    recipe = table.Recipe(
        folder=Path("shop"),
        product="Shop",
        store="SQLite",
        old=release(version="1", packages=[], as_of=""),
        new=release(version="2", packages=[], as_of=""),
        accepts=["update:web:orders.note"],
    )
    return table.Measurement(
        recipe=recipe,
        as_drafted=SuiteTest(id="update", status="error"),
        accepted=passed,
        killed=SuiteTest(id="killed", status="failed"),
        witness=table.Witness(
            migrations=4, writes=10, shown_after_update=8, shown_after_rollback=None
        ),
    )


def list_rows(table, page):
    return table.TABLE.search(page)[0].splitlines()[2:]


def test_a_row_shows_where_straybit_and_the_witness_disagree(table, measurement):
    """Each cell has its own source, so a false pass stays visible."""
    assert list_rows(table, table.fill_page(EMPTY_PAGE, measurement)) == [
        "| Shop 1 to 2, on SQLite | 4 | 1,200 | no verdict | 1 line, 1 name | passed "
        "| **failed** | yes | 8 of 10 | does not start |"
    ]


def test_a_new_measurement_replaces_only_its_own_row(table, measurement):
    """The label of a planted loss begins like that of the real update."""
    recipe = measurement.recipe
    planted = replace(measurement, recipe=replace(recipe, new=replace(recipe.new, is_planted=True)))
    page = table.fill_page(table.fill_page(EMPTY_PAGE, planted), measurement)
    assert len(list_rows(table, page)) == 2
    assert table.fill_page(page, measurement) == page


def test_the_page_has_a_row_for_each_of_todays_updates(table):
    """If a product or a version has changed, run `make updates`."""
    recipes = importlib.import_module("update_recipes").RECIPES.values()
    labels = [f"| {recipe.label}" for recipe in recipes]
    rows = list_rows(table, table.PAGE.read_text())
    assert sorted(row.split(" | ")[0] for row in rows) == sorted(labels)
