"""`straybit doctor`: check what this machine can run."""

from __future__ import annotations

import sys
from functools import partial

import click

from straybit.backends.doctor import Finding, examine
from straybit.cli._applications import say
from straybit.cli._options import emit_or_print, json_option
from straybit.quoting.gate import quote
from straybit.targets.compose.attach.probe import check_attaching
from straybit.targets.reference.backends import BACKENDS


@click.command("doctor")
@click.option(
    "--backend", type=click.Choice(list(BACKENDS)), help="Check only this backend [default: all]."
)
@json_option
def command(backend: str | None, as_json: bool) -> None:
    """Check which backends can run on this machine, and say what is missing.

    Without --backend, this also tries to attach a proxy to a container of its own.
    The exit code is 2 if the chosen backend cannot run.
    """
    if backend is None:
        findings = list(examine(partial(check_attaching, say=say)))
    else:
        findings = [finding for finding in examine() if finding.backend == backend]
    emit_or_print(findings, map(_describe, findings), as_json=as_json)

    required_backend = backend or "process"
    is_ready = all(finding.ok for finding in findings if finding.backend == required_backend)
    sys.exit(0 if is_ready else 2)


def _describe(finding: Finding) -> str:
    status = "ok" if finding.ok else "missing"
    line = f"{status:8}{finding.backend}: {finding.what}: {finding.seen}"
    if finding.help:
        line += f"; {finding.help}"
    return quote(line)
