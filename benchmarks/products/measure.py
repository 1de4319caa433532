"""Run the drafted suite on real products, and write their table in docs/results/findings.md.

`make products` runs this. It expects no verdict: the table shows whatever a product did.
Each run has one suite as drafted, and one with `write` and `read`. It keeps what they have printed,
and their reports, in straybit-out/products.
"""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
import textwrap
import time
import traceback
from collections.abc import Collection
from io import StringIO
from pathlib import Path

from product import PRODUCTS, CommandFailed, Product, running
from ruamel.yaml import YAML
from table import REPORTS, SUITES, write_page

PROGRAMS = Path(sys.executable).parent


def record(product: Product, output: Path, *command: str, exit_codes: Collection[int]) -> float:
    """Run one of the two commands, keep what it prints, and return how many seconds it took."""
    program, *arguments = command
    started = time.monotonic()
    with output.open("w") as file:
        done = subprocess.run(
            [PROGRAMS / program, *arguments],
            cwd=product.folder,
            stdout=file,
            stderr=subprocess.STDOUT,
            check=False,
        )
    took_s = time.monotonic() - started
    print(f"  {output}: exit code {done.returncode} after {took_s:.0f} s", flush=True)
    if done.returncode not in exit_codes:
        raise CommandFailed(output.read_text())
    return took_s


def add_commands(product: Product) -> None:
    """Append `prepare`, `write` and `read` to the description, as a user does."""
    text = StringIO()
    YAML().dump(product.facts["commands"], text)
    with (product.folder / "chaos-tests/straybit.yaml").open("a") as description:
        description.write(textwrap.indent(text.getvalue(), "  "))


def measure(product: Product, suites: Collection[str]) -> None:
    """Add one run to the reports of a product."""
    run = REPORTS / product.name / time.strftime("%Y%m%d-%H%M%S")
    run.mkdir(parents=True)
    record(product, run / "init.txt", "straybit", "init", "--file=compose.yaml", exit_codes=[0])
    shutil.copytree(product.folder / "chaos-tests", run / "draft")

    for suite in suites:
        if suite == "writes":
            add_commands(product)
        command = ("pytest", "chaos-tests", "--straybit-no-fix", f"--straybit-report={run / suite}")
        took_s = record(product, run / f"{suite}.txt", *command, exit_codes=[0, 1])
        (run / suite / "seconds").write_text(f"{took_s:.1f}")

    for write in product.old_writes:
        product.wait_until_shown(write)  # the original is unharmed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("products", nargs="*", metavar="PRODUCT", help="default: all of them")
    parser.add_argument("--runs", type=int, default=2, help="for each product; default: 2")
    parser.add_argument("--only", choices=SUITES, help="run one of the two suites")
    parser.add_argument("--keep", action="store_true", help="add to the earlier runs")
    options = parser.parse_args()
    if unknown := [name for name in options.products if name not in PRODUCTS]:
        parser.error(f"There is no product {unknown[0]}. Choose from: {', '.join(PRODUCTS)}")

    failed = []
    for name in options.products or PRODUCTS:
        print(f"Measuring {name}.", flush=True)
        if not options.keep:
            shutil.rmtree(REPORTS / name, ignore_errors=True)
        try:
            for _ in range(options.runs):
                with running(name) as product:
                    measure(product, [options.only] if options.only else SUITES)
            write_page([name])
        except (CommandFailed, subprocess.CalledProcessError, ValueError):
            traceback.print_exc()  # the others take long, so they go on
            failed.append(name)
    if failed:
        sys.exit(f"These rows could not be measured, and are unchanged: {', '.join(failed)}")


if __name__ == "__main__":
    main()
