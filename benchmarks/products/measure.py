"""Run the drafted suite on real products, and write their table in docs/results/findings.md.

`make products` runs this. It expects no verdict: the table shows whatever a product did.
Each run has one suite as drafted, and one with the product's recorded visits. It keeps what they
have printed, and their reports, in straybit-out/products.
"""

from __future__ import annotations

import argparse
import shutil
import time
from collections.abc import Collection
from functools import partial

from product import PASSWORD, PRODUCTS, Product, running
from runs import add_to_description, draft_suite, parse_arguments, run_for_each, run_logged
from table import REPORTS, SUITES, write_page


def add_writes(product: Product) -> None:
    """Give the drafted suite the recorded visits, and the commands of each write that has none."""
    visits = sorted(product.folder.glob("visit-*.yaml"))
    for visit in visits:
        shutil.copy(visit, product.folder / "chaos-tests")
    (product.folder / ".env").write_text(f"VISIT_PASSWORD={PASSWORD}\n")
    settings: dict[str, object] = {"visits": [visit.name for visit in visits]}

    commands = product.facts["commands"]
    recorded = {visit.stem.replace("visit-", "visitor/") for visit in visits}
    if others := [kind for kind in product.kinds if kind not in recorded]:
        settings |= commands
        for key in ("write", "read"):
            settings[key] = {kind: commands[key][kind] for kind in others}
    add_to_description(product, settings)


def measure(product: Product, suites: Collection[str]) -> None:
    """Add one run to the reports of a product."""
    run = REPORTS / product.name / time.strftime("%Y%m%d-%H%M%S")
    run.mkdir(parents=True)
    draft_suite(product, run)
    shutil.copytree(product.folder / "chaos-tests", run / "draft")

    for suite in suites:
        if suite == "writes":
            add_writes(product)
        command = ("pytest", "chaos-tests", "--straybit-no-fix", f"--straybit-report={run / suite}")
        took_s = run_logged(product, run / f"{suite}.txt", *command, exit_codes=[0, 1])
        (run / suite / "seconds").write_text(f"{took_s:.1f}")

    for write in product.old_writes:
        product.wait_until_shown(write)  # the original is unharmed


def measure_rows(options: argparse.Namespace, name: str) -> None:
    if not options.keep:
        shutil.rmtree(REPORTS / name, ignore_errors=True)
    for _ in range(options.runs):
        with running(name) as product:
            measure(product, [options.only] if options.only else SUITES)
    write_page([name])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=2, help="for each product; default: 2")
    parser.add_argument("--only", choices=SUITES, help="run one of the two suites")
    parser.add_argument("--keep", action="store_true", help="add to the earlier runs")
    options = parse_arguments(parser, PRODUCTS)
    run_for_each(options.products, partial(measure_rows, options))


if __name__ == "__main__":
    main()
