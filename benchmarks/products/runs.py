"""What the programs in this folder share: running straybit, and going through the products."""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import time
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path

from product import CommandFailed, Product

PROGRAMS = Path(sys.executable).parent


def run_logged(product: Product, output: Path, *command: str, exit_codes: Collection[int]) -> float:
    """Run straybit or pytest, keep what it prints, and return how many seconds it took."""
    program, *arguments = command
    started = time.monotonic()
    with output.open("w") as file:
        done = subprocess.run(
            [PROGRAMS / program, *arguments],
            cwd=product.folder,
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=subprocess.STDOUT,
            check=False,
        )
    took_s = time.monotonic() - started
    print(f"  {output}: exit code {done.returncode} after {took_s:.0f} s", flush=True)
    if done.returncode not in exit_codes:
        raise CommandFailed(output.read_text())
    return took_s


def draft_suite(product: Product, run: Path) -> None:
    """Run `straybit init`, and keep its output in the folder `run`."""
    run_logged(product, run / "init.txt", "straybit", "init", "--file=compose.yaml", exit_codes=[0])


def add_to_description(product: Product, settings: Mapping[str, object]) -> None:
    """Append settings to the drafted description, as a user does."""
    with (product.folder / "chaos-tests/straybit.yaml").open("a") as description:
        description.writelines(f"  {key}: {json.dumps(one)}\n" for key, one in settings.items())


def parse_arguments(parser: argparse.ArgumentParser, known: Collection[str]) -> argparse.Namespace:
    """Return the options of a program, with the `products` that it was given, or else all."""
    parser.add_argument("products", nargs="*", metavar="PRODUCT", help="default: all of them")
    options = parser.parse_args()
    if unknown := [name for name in options.products if name not in known]:
        parser.error(f"There is no product {unknown[0]}. Choose from: {', '.join(known)}")
    options.products = options.products or list(known)
    return options


def run_for_each(names: Iterable[str], work: Callable[[str], None]) -> None:
    """Call `work` with each name, and exit with an error in the end if it has failed for any."""
    failed = []
    for name in names:
        print(f"Starting {name}.", flush=True)
        try:
            work(name)
        except (CommandFailed, subprocess.CalledProcessError, ValueError):
            traceback.print_exc()  # the others take long, so they go on
            failed.append(name)
    if failed:
        sys.exit(f"These have failed, and their results are unchanged: {', '.join(failed)}")
