"""`straybit shrink`: find the smallest trial with the same outcome, and print it as a test."""

from __future__ import annotations

import sys
from contextlib import closing
from pathlib import Path

import click
import msgspec

from straybit.cli._campaigns import (
    backend_option,
    find_spec,
    print_reasons,
    record_stepped_run,
    stepped_options,
)
from straybit.cli._errors import one_line
from straybit.cli._options import emit, fresh_folder, json_option, out_option, time_option
from straybit.cli._screen import busy
from straybit.journal.file import Journal
from straybit.journal.head import run_id
from straybit.journal.records import Error, Expectation
from straybit.journal.result import exit_code
from straybit.quoting import gate
from straybit.report.write import write_reports
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.reference.shrink import (
    NothingToShrinkError,
    ShrinkResult,
    format_test,
    shrink,
)
from straybit.search.campaign.spec import Setup, TrialSpec


@click.command("shrink")
@click.argument("ids", nargs=-1, required=True, metavar="TRIAL|FLIP...")
@click.option(
    "--run",
    "run_",
    type=click.Path(path_type=Path),
    help="Folder of the trial's campaign [default: the newest].",
)
@backend_option
@stepped_options
@time_option
@out_option
@json_option
def command(
    ids: tuple[str, ...],
    run_: Path | None,
    backend: str,
    setup: Setup,
    time_s: float | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Find the smallest trial with the same outcome, and print it as a test.

    It has the fewest nodes, the earliest message, the fewest bits and the fewest steps.
    Give the id of a trial in a campaign, or one or more flip ids with the options below.

    If the search ends early, the smallest trial so far is printed, and the exit code is 2.
    """
    steps: list[ShrinkResult] = []
    with one_line():
        spec, _, _ = find_spec(ids, run_, setup)
        folder = fresh_folder(out, run_id("shrink", spec.setup.seed))
        try:
            with record_stepped_run(folder, "shrink", spec.setup, backend) as journal:
                _search(spec, backend, time_s, journal, steps)
        finally:  # also after Ctrl-C
            result = write_reports(folder)
            if steps:
                _print_result(gate.mask_data(steps[-1]), folder, as_json=as_json)
    print_reasons(result, err=True)
    sys.exit(exit_code(result.verdict))


def _search(
    spec: TrialSpec, backend: str, time_s: float | None, journal: Journal, steps: list[ShrinkResult]
) -> None:
    """Shrink a trial. Record each smaller trial, then the result, in the journal and `steps`."""

    def record(step: ShrinkResult) -> None:
        # Shrinking preserves the outcome on purpose, so a dangerous one is no failure here.
        trial = step.trial
        journal.write(msgspec.structs.replace(trial, id=f"s{step.played}", expected=trial.outcome))
        steps.append(step)

    try:
        with busy("looking for a smaller trial"), closing(Player()) as player:
            smallest = shrink(
                spec,
                lambda candidate: player.attempts(backend, candidate)[-1],
                time_s=time_s,
                on_step=record,
            )
    except NothingToShrinkError as error:
        journal.write(Error(what=str(error)))
        return

    steps.append(smallest)
    if smallest.untried is None:
        detail = f"{' '.join(smallest.spec.flips)} on {smallest.spec.setup.nodes} nodes"
        journal.write(Expectation(text="the smallest trial is found", met=True, detail=detail))
    else:
        flips = " ".join(smallest.untried.flips)
        nodes = smallest.untried.setup.nodes
        what = f"the time limit was reached; the next candidate was {flips} on {nodes} nodes"
        journal.write(Error(what=what))


def _print_result(smallest: ShrinkResult, folder: Path, *, as_json: bool) -> None:
    if as_json:
        emit(smallest)
    else:
        click.echo(format_test(smallest), nl=False)
    # These are comments, so that the test can be copied from a terminal together with them.
    nodes = smallest.spec.setup.nodes
    click.echo(
        f"# {smallest.played} trials done; {nodes} nodes, {smallest.trial.outcome.label}", err=True
    )
    click.echo(f"# Report: {folder / 'report.html'}", err=True)
