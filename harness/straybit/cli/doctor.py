"""`straybit doctor`: check what this machine can run."""

from __future__ import annotations

import sys

import click

from straybit.backends.doctor import Finding, examine
from straybit.cli._options import emit_or_print, json_option
from straybit.targets.reference.backends import BACKENDS


@click.command("doctor")
@click.option(
    "--backend", type=click.Choice(list(BACKENDS)), help="Check only this backend [default: all]."
)
@json_option
def command(backend: str | None, as_json: bool) -> None:
    """Check which backends can run on this machine, and say what is missing.

    The exit code is 2 if the chosen backend cannot run.
    """
    found = [finding for finding in examine() if backend in (None, finding.backend)]
    emit_or_print(found, map(_describe, found), as_json=as_json)
    ready = {
        name for name in BACKENDS if all(finding.ok for finding in found if finding.backend == name)
    }
    sys.exit(0 if (backend or "process") in ready else 2)


def _describe(finding: Finding) -> str:
    line = f"{'ok' if finding.ok else 'missing':8}{finding.backend}: {finding.what}: {finding.seen}"
    return f"{line}; {finding.help}" if finding.help else line
