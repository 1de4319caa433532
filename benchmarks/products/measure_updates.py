"""Rehearse real updates of real products, and write their table in docs/results/findings.md.

`make updates` runs this. It expects no verdict: the table shows whatever straybit said, beside
what the product showed after a plain `up`. The output and the reports stay in straybit-out/updates.
"""

from __future__ import annotations

import argparse
import json
import shutil
from collections.abc import Collection
from dataclasses import asdict
from functools import partial
from pathlib import Path

from product import ROOT, Product
from runs import add_to_description, draft_suite, parse_arguments, run_for_each, run_logged
from update_by_hand import Witness, before_update
from update_recipes import RECIPES, Recipe
from update_table import Measurement, write_row

from straybit.journal.records import SuiteTest
from straybit.report.write import load_result

REPORTS = ROOT / "straybit-out/updates"
UPDATE_TEST = "test_the_next_update_keeps_the_data"
KILLED_TEST = "test_the_next_update_survives_a_kill"
STEPS = ("drafted", "accepted", "killed", "witness")


def run_test(product: Product, name: str, report: Path) -> None:
    shutil.rmtree(report, ignore_errors=True)
    options = ("-n0", "-k", name, "--straybit-no-fix", f"--straybit-report={report}")
    command = ("pytest", "chaos-tests", *options)
    run_logged(product, report.with_suffix(".txt"), *command, exit_codes=[0, 1])


def measure(recipe: Recipe, run: Path, steps: Collection[str]) -> None:
    """Rehearse an update as drafted and with its acceptance, and then carry it out."""
    run.mkdir(parents=True, exist_ok=True)
    with before_update(recipe) as update:
        product = update.product
        if set(steps) != {"witness"}:
            draft_suite(product, run)
        update.name_new_image()

        if "drafted" in steps:
            run_test(product, UPDATE_TEST, run / "drafted")
        if recipe.accepts and not {"accepted", "killed"}.isdisjoint(steps):
            add_to_description(product, {"accept_gaps": recipe.accepts})
        if recipe.accepts and "accepted" in steps:
            run_test(product, UPDATE_TEST, run / "accepted")
        if "killed" in steps and not recipe.new.is_planted:
            run_test(product, KILLED_TEST, run / "killed")
        if "witness" in steps:
            (run / "witness.json").write_text(json.dumps(asdict(update.carry_out())))


def read_test(report: Path) -> SuiteTest | None:
    if not report.exists():
        return None
    result = load_result(report)
    if result.incomplete:
        raise ValueError(f"{report} is incomplete: {result.incomplete}")
    (test,) = result.tests
    return test


def read_measurement(recipe: Recipe, run: Path) -> Measurement:
    """Return the results of the steps that have run."""
    file = run / "witness.json"
    return Measurement(
        recipe=recipe,
        as_drafted=read_test(run / "drafted"),
        accepted=read_test(run / "accepted"),
        killed=read_test(run / "killed"),
        witness=Witness(**json.loads(file.read_text())) if file.exists() else None,
    )


def measure_row(steps: Collection[str] | None, row: str) -> None:
    if not steps:
        shutil.rmtree(REPORTS / row, ignore_errors=True)
    measure(RECIPES[row], REPORTS / row, steps or STEPS)
    write_row(read_measurement(RECIPES[row], REPORTS / row))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument(
        "--only", nargs="+", choices=STEPS, help="repeat these steps, and keep the other results"
    )
    options = parse_arguments(parser, RECIPES)
    run_for_each(options.products, partial(measure_row, options.only))


if __name__ == "__main__":
    main()
