"""Record the visits of real products with `straybit record`, and keep them in their folders.

Chromium makes the writes of browser_steps.py. Each other kind of write is recorded from its
commands in product.yaml. What straybit prints stays in straybit-out/visits.
"""

from __future__ import annotations

import argparse
import shutil
import sys
from pathlib import Path

from browser_steps import OUTPUTS, STEPS
from product import HERE, PRODUCTS, STRICT_CURL, Product, running
from runs import draft_suite, parse_arguments, run_for_each, run_logged

SCRIPT = """set -e
PREPARED=$( :
{prepare})
WRITTEN=$({write})
for attempt in $(seq 30); do
    if [[ $({read}) == *$ID* ]]; then break; fi
    sleep 1
done
"""
"""Writes once, and reads until that shows, since a worker may finish the write."""


def list_kinds(name: str) -> list[str]:
    """Return the kinds of writes of a product, such as `issue` and `upload`."""
    of_commands = (node.removeprefix("visitor/") for node in PRODUCTS[name]["commands"]["write"])
    return sorted({*of_commands, *STEPS.get(name, ())})


def build_script(product: Product, kind: str) -> str:
    commands, node = product.facts["commands"], f"visitor/{kind}"
    script = SCRIPT.format(
        prepare=commands.get("prepare", ""),
        write=commands["write"][node],
        read=commands["read"][node],
    )
    return STRICT_CURL + script.replace("$$", "$")


def write_browser(product: Product, kind: str) -> Path:
    """Return a program for `--browser`, which makes one kind of write."""
    program = product.folder / "browser"
    steps = HERE / "browser_steps.py"
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" "{steps}" {product.name} {kind} "$@"\n')
    program.chmod(0o755)
    return program


def record_visit(product: Product, kind: str, outputs: Path) -> None:
    if kind in STEPS.get(product.name, ()):
        client = [f"--browser={write_browser(product, kind)}"]
    else:
        client = ["--", "bash", "-c", build_script(product, kind)]
    command = ("straybit", "record", f"--name={kind}", *client)
    run_logged(product, outputs / f"{kind}.txt", *command, exit_codes=[0])
    shutil.copy(product.folder / f"chaos-tests/visit-{kind}.yaml", HERE / product.name)


def record_visits(name: str) -> None:
    outputs = OUTPUTS / name
    outputs.mkdir(parents=True, exist_ok=True)
    with running(name) as product:
        draft_suite(product, outputs)
        for kind in list_kinds(name):
            record_visit(product, kind, outputs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    run_for_each(parse_arguments(parser, PRODUCTS).products, record_visits)


if __name__ == "__main__":
    main()
