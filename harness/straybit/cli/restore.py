"""`straybit restore`: the staged restore of July 2008, as a tool for operators."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import click

from straybit.cli._options import DURATION_OR_ZERO, emit, emit_or_print, json_option, option
from straybit.cli.cluster import cluster_option, open_cluster
from straybit.quoting.gate import quote
from straybit.targets.reference.restore import RestoreError, StageResult, restore
from straybit.targets.reference.restore_plan import RestoreStep, staged_plan
from straybit.targets.reference.standing import NoClusterError, read_cluster_file
from straybit_nodes.topology import Topology

MAX_NAMED_SERVICES = 6
"""A stage of the plan with more services than this shows only their number."""


@click.command("restore")
@cluster_option
@option("--plan", "only_plan", is_flag=True, help="Print the stages, and change nothing.")
@option("--batch", type=click.IntRange(1), default=2, help="Number of servers to start at a time.")
@option(
    "--budget",
    "budget_s",
    type=DURATION_OR_ZERO,
    default="60s",
    help="Time limit for all stages together.",
)
@json_option
def command(folder: Path, only_plan: bool, batch: int, budget_s: float, as_json: bool) -> None:
    """Restore a cluster whose state is corrupted.

    This is the cluster that `straybit cluster up` or `docker compose up` started.
    All nodes are stopped and cleared, and start again a few at a time, the smaller region first.
    Each stage ends when its check succeeds.
    You can interrupt the command at any time and run it again.
    The exit code is 0 if every check succeeded, 1 if one did not, and 2 if there is no cluster.
    """
    if only_plan:
        plan = staged_plan(_read_topology(folder), batch)
        emit_or_print({"plan": plan}, _describe_plan(plan), as_json=as_json)
        return
    stages: list[StageResult] = []
    error = ""
    culprits: tuple[str, ...] = ()

    def on_stage(stage: StageResult) -> None:
        stages.append(stage)
        click.echo(_describe_stage(stage, len(stages), len(plan)), err=as_json)

    with open_cluster(folder) as cluster:
        plan = staged_plan(cluster.topology, batch)
        try:
            restore(cluster, "staged", budget_s=budget_s, batch=batch, on_stage=on_stage)
        except RestoreError as failure:
            error = str(failure)
            culprits = failure.culprits
        except KeyboardInterrupt:
            last_stage = stages[-1].name if stages else "nothing"
            raise click.ClickException(
                f"interrupted after {last_stage}: services that were stopped stay stopped; "
                "run the same command again to bring them back"
            ) from None

    if as_json:
        _emit(stages, error, culprits)
    elif error:
        cause = ", ".join(culprits) or error
        click.echo(quote(f"A check failed, and the restore stopped there. Cause: {cause}"))
    else:
        click.echo(f"Restored in {stages[-1].ended - stages[0].began:.1f} s.")
    sys.exit(1 if error else 0)


def _read_topology(folder: Path) -> Topology:
    try:
        return read_cluster_file(folder).wanted.topology
    except NoClusterError:
        with open_cluster(folder) as cluster:
            return cluster.topology


def _describe_stage(stage: StageResult, number: int, total: int) -> str:
    took_s = stage.ended - stage.began
    status = "ok" if stage.ok else "FAILED"
    return f"{number:2}/{total} {took_s:5.2f} s  {status:6}  {stage.name}: {quote(stage.note)}"


def _describe_plan(plan: tuple[RestoreStep, ...]) -> Iterator[str]:
    for number, step in enumerate(plan, 1):
        if len(step.services) > MAX_NAMED_SERVICES:
            services = f"{len(step.services)} services"
        else:
            services = ", ".join(step.services)
        yield f"{number:2}. {step.name} ({services})"
        yield f"      step   {step.does}"
        yield f"      check  {step.gate}"


def _emit(stages: list[StageResult], error: str, culprits: tuple[str, ...]) -> None:
    began = stages[0].began if stages else 0.0
    rows = [
        {
            "name": stage.name,
            "ok": stage.ok,
            "began_s": round(stage.began - began, 3),
            "took_s": round(stage.ended - stage.began, 3),
            "note": stage.note,
        }
        for stage in stages
    ]
    emit({"restored": not error, "error": error, "culprits": culprits, "stages": rows})
