"""`straybit agree`: run the same flips on two backends, and report how many outcomes agree."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path

import click
import msgspec

from straybit.cli._campaigns import lanes_option, open_executor, print_reasons
from straybit.cli._errors import one_line
from straybit.cli._options import (
    convert,
    emit,
    fresh_folder,
    json_option,
    option,
    out_option,
    read_share,
    seed_option,
    time_option,
)
from straybit.cli._runs import record_run
from straybit.cli._screen import busy
from straybit.disk import replace_file
from straybit.engine.experiment.loop import ExperimentLimits
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import command_line, describe_run, run_id
from straybit.journal.records import RunEnded, Trial
from straybit.journal.result import exit_code
from straybit.quoting import gate
from straybit.report.write import write_reports
from straybit.search.campaign.reference.agreement import Agreement, agreement, choose_trials
from straybit.search.campaign.reference.agreement_report import (
    conclude,
    describe_agreement,
    tabulate,
)
from straybit.search.campaign.spec import TrialSpec
from straybit.search.campaign.worker import Records
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.settings import describe_cluster
from straybit_nodes.topology import Topology


def read_backends(text: str) -> tuple[str, ...]:
    """Parse a comma-separated list of backends, which may contain duplicates. Raises ValueError."""
    names = tuple(name for name in text.split(",") if name)
    if len(names) < 2 or not BACKENDS.keys() >= set(names):
        raise ValueError(
            f"expected at least two backends, such as sim,process, but got {text!r}; "
            f"there are {', '.join(BACKENDS)}"
        )
    return names


@click.command("agree")
@option(
    "--backends",
    default="sim,process",
    callback=convert(read_backends),
    help="Backends to compare, separated by commas.",
)
@option("--sample", "size", type=click.IntRange(1), default=200, help="Number of flips.")
@option(
    "--times",
    type=click.IntRange(1, 1000),
    default=1,
    help="Number of times to repeat each flip on the last backend.",
)
@option("--nodes", type=click.IntRange(3, 100), default=3, help="Number of gossip nodes.")
@seed_option
@lanes_option
@option(
    "--at-least",
    default="99%",
    callback=convert(read_share),
    help="Share of flips that must have the same outcome.",
)
@time_option
@out_option
@json_option
def command(
    backends: tuple[str, ...],
    size: int,
    times: int,
    nodes: int,
    seed: int,
    lanes: int,
    at_least: float,
    time_s: float | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Compare the outcomes of the same flips on two or more backends.

    Half of the flips are tried without defences.
    If `sim` is not one of the backends, half of the flips hit S3 requests and replies.

    The exit code is 1 if too few outcomes agree.
    It is 2 if flips were left untried, if more than 1% of the trials have no verdict,
    or if more than 60% have the same outcome.
    """
    with one_line():
        specs = choose_trials(size, nodes=nodes, seed=seed, served="sim" not in backends)
    folder = fresh_folder(out, run_id("agree", seed, *backends))
    extra_passes = [backends[-1]] * (times - 1)
    passes = dict(_name_passes([*backends, *extra_passes]))
    by_pass: dict[str, dict[str, Trial]] = {name: {} for name in passes}

    with one_line():
        try:
            with record_run(
                folder,
                "agree",
                scenario="agree",
                backend=",".join(backends),
                seed=seed,
                defended="with and without defences",
            ) as journal:
                try:
                    with busy(f"trying {size} flips on {', '.join(backends)}"):
                        for name in _run_passes(passes, specs, by_pass, folder, lanes, time_s):
                            click.echo(f"{name}: {len(by_pass[name])} trials done", err=as_json)
                finally:
                    comparison = gate.mask_data(agreement(specs, by_pass))
                    for record in (*tabulate(comparison), *conclude(comparison, at_least)):
                        journal.write(record)
                    _report_agreement(comparison, folder, as_json=as_json)
        finally:  # write the reports even after Ctrl-C
            result = write_reports(folder)
            click.echo(f"Report: {folder / 'report.html'}", err=as_json)
    print_reasons(result, err=as_json)
    sys.exit(exit_code(result.verdict))


def _name_passes(backends: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the folder name and the backend of each pass over the flips."""
    for index, backend in enumerate(backends):
        repeats = backends[:index].count(backend)
        name = f"{backend}-{repeats + 1}" if repeats else backend
        yield name, backend


def _run_passes(
    passes: dict[str, str],
    specs: Sequence[TrialSpec],
    by_pass: dict[str, dict[str, Trial]],
    folder: Path,
    lanes: int,
    time_s: float | None,
) -> Iterator[str]:
    """Run each pass, add its trials to `by_pass`, and yield its name.

    The remaining time is divided equally between the remaining passes.
    Each pass runs only the trials that the previous pass finished.
    """
    started = time.monotonic()
    for index, (name, backend) in enumerate(passes.items()):
        if not specs:
            return
        limits = ExperimentLimits()
        if time_s is not None:
            remaining_s = time_s - (time.monotonic() - started)
            limits = ExperimentLimits(time_s=remaining_s / (len(passes) - index))
        _run_pass(backend, specs, by_pass[name], folder / name, lanes, limits)
        specs = [spec for spec in specs if spec.id in by_pass[name]]
        yield name


def _run_pass(
    backend: str,
    specs: Sequence[TrialSpec],
    trials: dict[str, Trial],
    folder: Path,
    lanes: int,
    limits: ExperimentLimits,
) -> None:
    """Run the specs on one backend, add them to `trials`, and write each attempt to a journal."""
    folder.mkdir()
    setup = specs[0].setup
    head = describe_run(
        "agree",
        command=command_line(),
        id=f"{folder.parent.name}-{folder.name}",
        backend=backend,
        seed=setup.seed,
        **describe_cluster(Topology.gossip_only(setup.nodes), ()),
    )
    with Journal(folder / JOURNAL) as journal, closing(open_executor(lanes)) as executor:

        def record(attempts: Records) -> None:
            for trial in attempts:
                journal.write(trial)
                trials[trial.id] = trial

        journal.write(head)
        executor.run(backend, specs, limits=limits, on_result=record)
        journal.write(RunEnded())


def _report_agreement(comparison: Agreement, folder: Path, *, as_json: bool) -> None:
    encoded = msgspec.json.format(msgspec.json.encode(comparison), indent=2)
    replace_file(folder / "agreement.json", encoded)
    if as_json:
        emit(comparison)
    for line in describe_agreement(comparison):
        click.echo(gate.quote(line), err=as_json)
