"""`straybit check SYSTEM`: start a system, and flip bits in the messages between its servers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import click
from rich.console import Console
from rich.progress import Progress

from straybit.cli._errors import one_line
from straybit.cli._options import emit, fresh_folder, is_given, refuse_options
from straybit.cli._runs import record_run
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.experiment.loop import ExperimentLimits, run_experiment, run_inline
from straybit.engine.experiment.model import Driver, Executor, Judge, Probe
from straybit.engine.experiment.trials import PlannedTrial, confirm_hangs, retry_invalid
from straybit.journal.file import Journal
from straybit.journal.head import run_id
from straybit.journal.records import Table, Trial, Verdict
from straybit.journal.result import RunResult, exit_code
from straybit.quoting import gate
from straybit.report.write import write_reports
from straybit.search.systems.catalog import S3, find_system
from straybit.search.systems.findings import conclude, describe_fields, tabulate_fields
from straybit.search.systems.lane import SystemConfig, system_driver
from straybit.search.systems.plan import name_field
from straybit.search.systems.s3 import open_endpoint, plan_objects
from straybit.search.systems.s3_findings import describe_clients, name_transfer, tabulate_clients
from straybit.search.systems.survey import Survey
from straybit_faults.flip import Flip

TRIALS_PER_PROGRESS_LINE = 50


class _Options(NamedTuple):
    """The options of `straybit check` that apply to a system."""

    words: Sequence[str]
    settings: Sequence[tuple[str, str]]
    bits: int
    only: Sequence[str]
    lanes: int | None
    seed: int
    time_s: float | None
    repeat: str | None
    may_damage: Sequence[str]
    out: Path
    as_json: bool


@dataclass(frozen=True, kw_only=True)
class _Check:
    """A check that is ready to begin: its flips, how to run them, and how to report them."""

    version: str
    flips: Sequence[Flip]
    driver: Driver[PlannedTrial, Trial]
    judge: Judge[PlannedTrial, Trial, Trial]
    executor: Executor
    name_flip: Callable[[Flip], str]
    tabulate: Callable[[Sequence[Trial]], Table]
    describe: Callable[[str, Table], Iterator[str]]
    notes: Sequence[str] = ()


def check_system(given: dict[str, Any]) -> int:
    """Check the system that these options of `straybit check` name, and return the exit code."""
    options = _Options(**{name: given[name] for name in _Options._fields})
    name = options.words[0]
    gate.learn_environment(options.settings)

    with one_line():
        inapplicable = given.keys() - _Options._fields
        if name == S3:
            inapplicable |= {"only", "lanes"}
            prepare = _prepare_s3
        else:
            find_system(name)  # a misspelled name matters more than a wrong option
            prepare = _prepare_servers
        refuse_options(inapplicable, f"is not for {name}")

        repeat = None if options.repeat is None else Flip.parse(options.repeat)
        with prepare(options, repeat) as check:
            return _run(check, options)


@contextmanager
def _prepare_servers(options: _Options, repeat: Flip | None) -> Iterator[_Check]:
    config = SystemConfig(find_system(options.words[0]), dict(options.settings))
    with closing(Survey(config, options.lanes)) as survey:
        _say(f"starting {survey.version}, and recording its messages", err=True)
        flips = survey.plan(bits=options.bits, seed=options.seed, only=options.only, repeat=repeat)
        yield _Check(
            version=survey.version,
            flips=flips,
            driver=system_driver(config),
            judge=confirm_hangs,
            executor=survey.executor,
            name_flip=name_field,
            tabulate=tabulate_fields,
            describe=describe_fields,
            notes=survey.notes,
        )


@contextmanager
def _prepare_s3(options: _Options, repeat: Flip | None) -> Iterator[_Check]:
    flips = plan_objects(bits=options.bits, seed=options.seed, repeat=repeat)
    words = options.words[1:]
    allowlist = HostAllowlist(options.may_damage)
    with open_endpoint(words, dict(options.settings), allowlist, options.seed) as (name, endpoint):
        yield _Check(
            version=name,
            flips=flips,
            driver=endpoint.driver(),
            judge=retry_invalid,
            executor=run_inline,
            name_flip=name_transfer,
            tabulate=tabulate_clients,
            describe=describe_clients,
        )


def _run(check: _Check, options: _Options) -> int:
    """Run the trials, write the files and print the result. Return the exit code."""
    name = options.words[0]
    folder = fresh_folder(options.out if is_given("out") else None, run_id(name, options.seed))
    settings = ", ".join(f"{key}={value}" for key, value in options.settings)
    try:
        with record_run(
            folder,
            "check",
            target=name,
            scenario=check.version,
            backend="process",
            seed=options.seed,
            defended=settings or "no extra settings",
            not_tested=tuple(check.notes),
        ) as journal:
            _run_trials(check, options, journal)
    finally:  # also after Ctrl-C
        result = write_reports(folder)
        _print_result(check, result, folder, as_json=options.as_json)
    return exit_code(result.verdict)


def _run_trials(check: _Check, options: _Options, journal: Journal) -> None:
    """Write each trial to the journal, and then the conclusions, even if the run is aborted."""
    probes = []
    for number, flip in enumerate(check.flips, 1):
        planned = PlannedTrial(f"t{number:03}", (flip,), replay=_repeat_command(options, flip))
        probes.append(Probe(options.words[0], planned))

    trials: list[Trial] = []
    try:
        with _show_progress(len(probes)) as show_finished:

            def record(trial: Trial) -> None:
                journal.write(trial)
                trials.append(trial)
                show_finished(len(trials))

            run_experiment(
                check.driver,
                lambda _: probes,
                check.judge,
                limits=ExperimentLimits(time_s=options.time_s),
                on_result=record,
                executor=check.executor,
            )
    finally:
        finished = {trial.id for trial in trials}
        untried = [probe.fault.flips[0] for probe in probes if probe.fault.id not in finished]
        journal.write(check.tabulate(trials))
        for conclusion in conclude(trials, [check.name_flip(flip) for flip in untried]):
            journal.write(conclusion)


@contextmanager
def _show_progress(total: int) -> Iterator[Callable[[int], None]]:
    """Yield a function that shows the number of finished trials: as a bar, or in lines."""

    def print_line(finished: int) -> None:
        if finished % TRIALS_PER_PROGRESS_LINE == 0:
            _say(f"{finished} of {total} trials", err=True)

    console = Console(stderr=True)
    if not console.is_terminal:
        yield print_line
        return
    with Progress(console=console, transient=True) as progress:
        task = progress.add_task("trials", total=total)
        yield lambda finished: progress.update(task, completed=finished)


def _print_result(check: _Check, result: RunResult, folder: Path, *, as_json: bool) -> None:
    if as_json:
        emit(result)
    lines: list[str] = []
    for table in result.tables:
        lines += check.describe(check.version, table)
    for line in (*lines, *check.notes, f"Report: {folder / 'report.html'}"):
        _say(line, err=as_json)

    label = "no verdict" if result.verdict is Verdict.NO_VERDICT else "incomplete"
    # Controls fail together on a busy machine, so print only one line per kind of reason.
    reasons = {reason.partition(" (")[0]: reason for reason in result.reasons}
    for reason in reasons.values():
        _say(f"straybit: {label}: {reason}", err=True)


def _say(line: str, *, err: bool) -> None:
    click.echo(gate.quote(line), err=err)


def _repeat_command(options: _Options, flip: Flip) -> str:
    name, *arguments = options.words
    words = ["straybit", "check", name]
    words += [f"--set={key}={value}" for key, value in options.settings]
    words += [f"--may-damage={host}" for host in options.may_damage]
    if name == S3 and options.seed:  # the seed also decides the content of the object
        words.append(f"--seed={options.seed}")
    words += ["--repeat", str(flip)]
    if len(arguments) > 1:
        words.append("--")
    return gate.quote_command([*words, *arguments])
