"""`straybit diff`: compare two pytest runs or two campaigns, and report what got worse."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NoReturn

import click
from click.core import ParameterSource

from straybit.cli._errors import one_line
from straybit.cli._options import emit_or_print, json_option
from straybit.journal.file import JOURNAL
from straybit.journal.result import exit_code
from straybit.report.comparison.changes import compare_runs
from straybit.report.comparison.runs import find_run, read_run
from straybit.report.comparison.text import markdown_lines, terminal_lines
from straybit.report.comparison.timing import Noise
from straybit.search.campaign.diff import Diff, MapError, compare, read_map
from straybit.search.campaign.map_words import headline

_RUN_FOLDER = f"the folder of --straybit-report, with its {JOURNAL}"


@click.command("diff")
@click.argument("old", type=click.Path(path_type=Path))
@click.argument("new", type=click.Path(path_type=Path))
@click.option("--bits", is_flag=True, help="Maps: list every bit that changed.")
@click.option("--markdown", is_flag=True, help="Runs: print Markdown for a pull request.")
@click.option(
    "--factor",
    type=click.FloatRange(min=1),
    default=Noise().factor,
    show_default=True,
    metavar="NUMBER",
    help="Runs: a recovery may take this many times as long as before.",
)
@click.option(
    "--margin",
    type=click.FloatRange(min=0),
    default=Noise().margin_s,
    show_default=True,
    metavar="SECONDS",
    help="Runs: a recovery may take this much longer on top of --factor.",
)
@json_option
def command(
    old: Path, new: Path, *, bits: bool, markdown: bool, factor: float, margin: float, as_json: bool
) -> None:
    """Compare two pytest runs, or two campaigns on the same kind of message.

    For runs, OLD and NEW are folders of --straybit-report, or a report in them.
    The exit code is 1 if a verdict got worse or a recovery got slower.
    Otherwise it is 2 if something could not be compared.

    For campaigns, they are their folders, or their map.json.
    The exit code is 1 if a bit became dangerous.
    Otherwise it is 2 if one of the campaigns ended early.
    """
    with one_line():
        old_run, new_run = find_run(old), find_run(new)
    if not (old_run or new_run):
        _diff_maps(old, new, bits=bits, as_json=as_json)
    _refuse_options("bits", only_for="maps")
    if markdown and as_json:
        raise click.UsageError("choose either --markdown or --json")
    if not math.isfinite(factor + margin):
        raise click.UsageError("--factor and --margin must be finite numbers")
    with one_line():
        before = read_run(old_run) if old_run else None
        after = read_run(new_run) if new_run else None
        if before is None or after is None:
            raise ValueError(_why_no_run(new if before else old))
    comparison = compare_runs(before, after, noise=Noise(factor, margin))
    describe = markdown_lines if markdown else terminal_lines
    emit_or_print(comparison, describe(comparison), as_json=as_json)
    sys.exit(exit_code(comparison.verdict))


def _why_no_run(path: Path) -> str:
    if not path.exists():
        return f"{path} does not exist: name {_RUN_FOLDER}"
    try:
        read_map(path)
    except MapError:
        return f"{path} is not a pytest run: name {_RUN_FOLDER}"
    return f"{path} is a map, which cannot be compared with a pytest run: name two of a kind"


def _refuse_options(*names: str, only_for: str) -> None:
    context = click.get_current_context()
    for name in names:
        if context.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise click.UsageError(f"--{name} is only for {only_for}")


def _diff_maps(old: Path, new: Path, *, bits: bool, as_json: bool) -> NoReturn:
    with one_line():
        try:
            before = read_map(old)
        except MapError as error:
            raise MapError(f"{error}. For a pytest run, name {_RUN_FOLDER}") from None
        after = read_map(new)
        diff = compare(before, after)
    _refuse_options("markdown", "factor", "margin", only_for="pytest runs")
    lines = [f"old  {headline(before)}", f"new  {headline(after)}", *_describe(diff, bits=bits)]
    emit_or_print(diff, lines, as_json=as_json)
    if diff.worse:
        sys.exit(1)
    sys.exit(0 if before.complete and after.complete else 2)


def _describe(diff: Diff, *, bits: bool) -> Iterator[str]:
    for change in diff.changes:
        yield str(change)
        if bits:
            yield from (f"  {bit}" for bit in change.bits)
    if not diff.changes:
        yield "no bit changed"
    yield from diff.partial
