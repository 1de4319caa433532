"""The table in docs/results/findings.md, with one row for each measured update."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from product import ROOT
from table import NO_TEST, describe_run, format_row
from update_by_hand import Witness
from update_recipes import Recipe

from straybit.journal.records import SuiteTest

PAGE = ROOT / "docs/results/findings.md"
TABLE = re.compile(r"(?<=<!-- updates -->\n).*(?=<!-- /updates -->)", re.DOTALL)
COLUMNS = (
    "update",
    "migrations",
    "values compared",
    "as drafted",
    "acceptance",
    "with it",
    "killed",
    "going back",
    "witness: updated",
    "witness: back",
)
NOT_RUN = "not run"
WAYS_BACK = {
    "You can go back": "yes",
    "You cannot go back": "no",
    "It is not shown that you can go back": "not shown",
}


@dataclass(frozen=True, kw_only=True)
class Measurement:
    """What straybit has said of an update, and what the product did. None has not run."""

    recipe: Recipe
    as_drafted: SuiteTest | None
    accepted: SuiteTest | None
    killed: SuiteTest | None
    witness: Witness | None


def count_values(test: SuiteTest) -> int:
    """Return how many values the update's own trial has compared, without the way back."""
    compared = test.data[0].own_compared if test.data else None
    return (compared or {}).get("value", 0)


def describe_way_back(test: SuiteTest) -> str:
    for beginning, answer in WAYS_BACK.items():
        if any(note.startswith(beginning) for note in test.update_notes):
            return answer
    return NO_TEST


def describe_acceptance(names: Sequence[str]) -> str:
    if not names:
        return "none"
    return "1 line, 1 name" if len(names) == 1 else f"1 line, {len(names)} names"


def describe_shown(shown: int | None, writes: int) -> str:
    return "does not start" if shown is None else f"{shown} of {writes}"


def describe_verdict(test: SuiteTest | None) -> str:
    return describe_run([test]) if test else NOT_RUN


def format_measurement(measurement: Measurement) -> str:
    recipe, witness = measurement.recipe, measurement.witness
    cells = {
        "update": recipe.label,
        "as drafted": describe_verdict(measurement.as_drafted),
        "acceptance": describe_acceptance(recipe.accepts),
        "with it": describe_verdict(measurement.accepted) if recipe.accepts else NO_TEST,
        "killed": NO_TEST if recipe.new.is_planted else describe_verdict(measurement.killed),
    }
    if test := measurement.accepted or measurement.as_drafted:
        cells["values compared"] = f"{count_values(test):,}"
        cells["going back"] = describe_way_back(test)
    if witness:
        cells["migrations"] = str(witness.migrations)
        cells["witness: updated"] = describe_shown(witness.shown_after_update, witness.writes)
        cells["witness: back"] = describe_shown(witness.shown_after_rollback, witness.writes)
    return format_row(cells.get(column, NOT_RUN) for column in COLUMNS)


def fill_page(page: str, measurement: Measurement) -> str:
    """Return the page with the row of a measurement, which replaces that of the same update."""
    beginning = format_row([measurement.recipe.label]).rstrip()
    old_rows = TABLE.findall(page)[0].splitlines(keepends=True)[2:]
    rows = [row for row in old_rows if not row.startswith(beginning)]
    rows.append(format_measurement(measurement))
    head = [format_row(COLUMNS), format_row(["---"] * len(COLUMNS))]
    return TABLE.sub(lambda _: "".join(head + sorted(rows)), page)


def write_row(measurement: Measurement) -> None:
    PAGE.write_text(fill_page(PAGE.read_text(), measurement))
    print(format_measurement(measurement), end="")
