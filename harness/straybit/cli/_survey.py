"""`straybit check SYSTEM`:
start a ready-made system, and flip bits in the messages between its servers.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import click
import msgspec
from rich.console import Console
from rich.progress import track

from straybit.capture.allowlist import HostAllowlist
from straybit.cli._errors import one_line
from straybit.cli._options import fresh_folder, is_given, refuse_options
from straybit.cli._runs import record_run
from straybit.journal.head import run_id
from straybit.journal.records import Table, Trial
from straybit.journal.result import exit_code
from straybit.report.write import write_reports
from straybit.systems.findings import conclude, describe_fields, tabulate_fields
from straybit.systems.lane import SystemConfig
from straybit.systems.s3 import describe_clients, open_endpoint, plan_objects, tabulate_clients
from straybit.systems.survey import S3, Survey, find_system
from straybit_faults.flip import Flip


class _Options(NamedTuple):
    words: Sequence[str]
    settings: Sequence[tuple[str, str]]
    bits: int
    only: Sequence[str]
    lanes: int | None
    seed: int
    repeat: str | None
    may_damage: Sequence[str]
    out: Path


class _Check(NamedTuple):
    """A check that is ready to begin. Iterating over `trials` plays them."""

    version: str
    total: int
    trials: Iterator[Trial]
    tabulate: Callable[[Sequence[Trial]], Table]
    describe: Callable[[str, Table], Iterator[str]]
    notes: Sequence[str] = ()


def check_system(given: dict[str, Any]) -> int:
    """Check the system that these options of `straybit check` name, and return the exit code."""
    name = given["words"][0]
    with one_line():
        if name != S3:
            find_system(name)
        foreign = [*given.keys() - {*_Options._fields}, *(("only", "lanes") if name == S3 else ())]
        refuse_options(foreign, f"is not for {name}")
        return _run(_Options(*(given[key] for key in _Options._fields)))


@contextmanager
def _prepare_servers(options: _Options, repeat: Flip | None) -> Iterator[_Check]:
    with closing(
        Survey(SystemConfig(find_system(options.words[0]), dict(options.settings)), options.lanes)
    ) as survey:
        click.echo(f"starting {survey.version}, and recording its messages", err=True)
        flips = survey.plan(bits=options.bits, seed=options.seed, only=options.only, repeat=repeat)
        yield _Check(
            survey.version,
            len(flips),
            survey.play(flips),
            tabulate_fields,
            describe_fields,
            survey.notes,
        )


@contextmanager
def _prepare_s3(options: _Options, repeat: Flip | None) -> Iterator[_Check]:
    flips = plan_objects(bits=options.bits, seed=options.seed)
    if repeat is not None and str(repeat).rpartition("/")[0] not in {
        str(one).rpartition("/")[0] for one in flips
    }:
        raise ValueError(
            f"{repeat} is not in the content of an object; take a flip from the report"
        )
    flips = flips if repeat is None else [repeat]
    endpoint = open_endpoint(
        options.words[1:], dict(options.settings), HostAllowlist(options.may_damage), options.seed
    )
    with endpoint as (name, s3):
        trials = (s3.play(f"t{number:03}", flip) for number, flip in enumerate(flips, 1))
        yield _Check(name, len(flips), trials, tabulate_clients, describe_clients)


def _run(options: _Options) -> int:
    """Play the trials, print the result and write its files. Return the exit code."""
    name, trials = options.words[0], list[Trial]()
    repeat = None if options.repeat is None else Flip.parse(options.repeat)
    with (_prepare_s3 if name == S3 else _prepare_servers)(options, repeat) as check:
        folder = fresh_folder(options.out if is_given("out") else None, run_id(name, options.seed))
        settings = ", ".join(map("=".join, options.settings)) or "no extra settings"
        head: dict[str, Any] = {
            "target": name,
            "defended": settings,
            "not_tested": tuple(check.notes),
        }
        head |= {"scenario": check.version, "backend": "process", "seed": options.seed}
        with record_run(folder, "check", **head) as journal:
            for trial in _show_progress(check):
                trials.append(
                    msgspec.structs.replace(trial, replay=_repeat_command(options, trial.flips[0]))
                )
                journal.write(trials[-1])
            for record in (check.tabulate(trials), *conclude(trials)):
                journal.write(record)
    result = write_reports(folder)
    for line in (*check.describe(check.version, check.tabulate(trials)), *check.notes):
        click.echo(line)
    click.echo(f"Report: {folder / 'report.html'}")
    for reason in result.reasons[:1]:
        click.echo(f"straybit: no verdict: {reason}", err=True)
    return exit_code(result.verdict)


def _show_progress(check: _Check) -> Iterator[Trial]:
    """Yield the trials, and show a bar on a terminal or a line after every 50 trials."""
    console = Console(stderr=True)
    shown = track(
        check.trials,
        "trials",
        check.total,
        console=console,
        transient=True,
        disable=not console.is_terminal,
    )
    for number, trial in enumerate(shown, 1):
        if not console.is_terminal and number % 50 == 0:
            click.echo(f"{number} of {check.total} trials", err=True)
        yield trial


def _repeat_command(options: _Options, flip: str) -> str:
    name, *rest = options.words
    words = [f"--set={key}={value}" for key, value in options.settings]
    words += [f"--may-damage={host}" for host in options.may_damage]
    return shlex.join(
        ["straybit", "check", name, *words, "--repeat", flip, *(["--"] if rest[1:] else []), *rest]
    )
