"""`straybit doctor`: check what this machine can run."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial

import click

from straybit.backends.doctor import Finding, check_python, examine, untried
from straybit.cli._applications import say
from straybit.cli._options import emit_or_print, json_option
from straybit.quoting.gate import quote
from straybit.targets.compose.attach.probe import ATTACH_CHECK, check_attaching
from straybit.targets.compose.disks.private_disks import check_private_disks
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.doctor import CLUSTER_CHECK, check_cluster


@click.command("doctor")
@click.option(
    "--backend", type=click.Choice(list(BACKENDS)), help="Check only this backend [default: all]."
)
@json_option
def command(backend: str | None, as_json: bool) -> None:
    """Check which backends can run on this machine, and say what is missing.

    This starts a small cluster on each backend, as a run does.
    Without --backend, this also tries to attach a proxy to a container of its own,
    and to make a private disk.
    The exit code is 2 if the chosen backend cannot run.
    """
    findings = list(_examine_all() if backend is None else _examine_one(backend))
    emit_or_print(findings, map(_describe, findings), as_json=as_json)

    required_backend = backend or "process"
    is_ready = all(finding.ok for finding in findings if finding.backend == required_backend)
    sys.exit(0 if is_ready else 2)


def _examine_one(backend: str) -> list[Finding]:
    installed = examine() if backend == "docker" else (check_python(),)
    return _with_cluster(backend, installed)


def _examine_all() -> Iterator[Finding]:
    findings = examine(partial(check_attaching, say=say), partial(check_private_disks, say=say))
    for backend in BACKENDS:
        yield from _with_cluster(backend, findings)
    attaching = [finding for finding in findings if finding.backend == "compose"]
    obstacles = [finding for finding in findings if not finding.ok]
    yield from attaching or [untried("compose", ATTACH_CHECK, obstacles)]


def _with_cluster(backend: str, findings: tuple[Finding, ...]) -> list[Finding]:
    """Return the findings on one backend, and try a cluster if nothing is missing."""
    own = [finding for finding in findings if finding.backend == backend]
    if obstacles := [finding for finding in own if not finding.ok]:
        return [*own, untried(backend, CLUSTER_CHECK, obstacles)]
    return [*own, check_cluster(backend)]


def _describe(finding: Finding) -> str:
    status = "ok" if finding.ok else "missing"
    if not finding.tried:
        status = "untried"
    line = f"{status:8}{finding.backend}: {finding.what}: {finding.seen}"
    if finding.help:
        line += f"; {finding.help}"
    return quote(line)
