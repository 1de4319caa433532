"""`straybit follow`: find the hops on which a value could change without anybody noticing."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import click

from straybit.apps.application.folder import recording_errors, remove_old_files
from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.files import ALL_FILES, ROUTE_FILE, load_route, read_route, rewrite
from straybit.apps.follow.history.file import HISTORY_FILE, HistoryWriter
from straybit.apps.follow.hops import Route
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.recorder import BaselineRecorder
from straybit.apps.follow.recording import LATE_S
from straybit.apps.follow.report.text import format_route
from straybit.apps.follow.subjects import open_tracer
from straybit.apps.follow.tracer import ValueTracer
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.cli._options import DURATION, is_given, seed_option, time_option
from straybit.cli._subjects import (
    option_by_service,
    subject_fields,
    subject_options,
)
from straybit.engine.experiment.allowance import TimeAllowance
from straybit.engine.experiment.baseline_file import (
    is_same_file,
    record_result_is_baseline,
)
from straybit.engine.experiment.progress import RunProgress
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.records import Verdict
from straybit.journal.result import exit_code
from straybit.quoting import gate
from straybit.report.write import as_json
from straybit.targets.compose.network.unread import describe_unread
from straybit_faults.client import ProxyError

DEFAULT_FOLDER = Path("straybit-out/follow")
REPEAT_FOLDER = Path("straybit-out/follow-repeat")
"""A separate folder for a repeated hop, so that the report on the whole route is kept."""

MAX_SUGGESTED_VALUES = 3


@click.command("follow", short_help="find out where a value could change without anybody noticing")
@subject_options
@click.option(
    "--follow",
    "value",
    metavar="VALUE",
    help="The value to follow, or the name of its member. The default is one that the test sends.",
)
@option_by_service("--notices", "REGEX", "Lines of a service's log that report damage.")
@click.option(
    "--baseline",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    metavar="FILE",
    help="Earlier output of --json. Fail if a hop that was protected no longer is.",
)
@click.option(
    "--wait",
    "late_s",
    type=DURATION,
    help=f"How long services may pause before they go on working. The default is {LATE_S:g}s.",
)
@click.option("--repeat", metavar="HOP", help="Try only this hop; reports show the whole command.")
@seed_option
@time_option
@click.option("--json", "prints_json", is_flag=True, help="Print only the content of way.json.")
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=DEFAULT_FOLDER,
    show_default=True,
    help="Folder for the run's files.",
)
@click.argument("test", nargs=-1, required=True, metavar="-- COMMAND...")
def command(
    value: str | None,
    baseline: Path | None,
    late_s: float | None,
    repeat: str | None,
    seed: int,
    time_s: float | None,
    prints_json: bool,
    out: Path,
    test: tuple[str, ...],
    **subject: object,
) -> None:
    """Repeat the test COMMAND, and flip one bit of a value on each hop between services.

    \b
    straybit follow -- npm run e2e
    straybit follow --follow 19.99 -- pytest tests/e2e
    straybit follow --container web --container db -- npm run e2e
    straybit follow --through DATABASE_URL --through REDIS_URL -- npm test

    Proxies are attached to the running containers, and removed when this command ends.
    """  # noqa: D301 - click looks for the character \b, after which it wraps no lines
    gate.learn_environment(os.environ.items())
    if repeat and not is_given("out"):
        out = REPEAT_FOLDER
    with one_line():
        remove_old_files(out, ALL_FILES, result=ROUTE_FILE, baseline=baseline)
        options = FollowOptions(
            test=test,
            **subject_fields(subject),
            value=value,
            seed=seed,
            repeat=repeat,
            late_s=late_s,
        )
        _check_options(options, baseline)
        earlier = None if baseline is None else read_route(baseline)
        out.mkdir(parents=True, exist_ok=True)
        other_values: list[str] = []
        try:
            with _recording(out, options, earlier, baseline) as recorder:
                other_values = _follow(options, recorder, time_s, earlier)
        finally:  # an aborted run still reports the hops that it finished
            result = rewrite(out)
            _print_route(out, other_values, prints_json=prints_json)
    for warning in recorder.warnings:
        say(f"Warning: {warning}")
    for expectation in result.expectations:
        if not expectation.met:
            say(f"FAILED: {expectation.detail}")
    if result.verdict is Verdict.NO_VERDICT:
        raise click.UsageError(" ".join(result.reasons))
    sys.exit(exit_code(result.verdict))


def _check_options(options: FollowOptions, baseline: Path | None) -> None:
    """Raise ValueError if the options contradict each other, or if the test cannot be run."""
    options.validate()
    if options.repeat and baseline is not None:
        raise ValueError("--baseline compares all hops. It cannot be used with --repeat.")


@contextmanager
def _recording(
    folder: Path, options: FollowOptions, baseline: Route | None, baseline_file: Path | None
) -> Iterator[BaselineRecorder]:
    """Yield a recorder for the run's journal. Record any error that the block raises."""
    with Journal(folder / JOURNAL) as journal:
        recorder = BaselineRecorder(journal, options, HistoryWriter(folder / HISTORY_FILE))
        if is_same_file(folder / ROUTE_FILE, baseline_file):
            record_result_is_baseline(journal, may_update=True)
        try:
            with recording_errors(journal):
                yield recorder
        finally:
            recorder.end(baseline)


def _follow(
    options: FollowOptions, recorder: BaselineRecorder, time_s: float | None, earlier: Route | None
) -> list[str]:
    """Follow one value, and return the others that could be followed."""
    allowance = TimeAllowance(time_s)
    progress = RunProgress()
    progress.show("Setting up the proxies, and recording the test")
    recorder.on_progress = _hop_display(progress)
    try:
        with progress.shown(), ExitStack() as cleanup:
            with allowance.preparing():
                tracer = cleanup.enter_context(open_tracer(options, progress.say))
            cleanup.callback(progress.show, "Removing the proxies")
            progress.show("Finding the route")
            values = tracer.values(options.value)
            if earlier is not None and options.value is None:
                values = _with_value_of(earlier, tracer, values)
            if not values:
                unread = describe_unread(tracer.baseline.unread)
                advice = " ".join(unread) or "Choose one with --follow VALUE."
                raise TraceError(f"No data of the test was found in its messages. {advice}")
            best, *others = values
            progress.say(f"Following {gate.quote(best)}.")
            left_s = allowance.left_s()
            tracer.follow(best, recorder, seed=options.seed, time_s=left_s, only=options.repeat)
            return others
    except ProxyError as error:
        raise TraceError(f"The run broke off: {error}. Try again.") from error


def _with_value_of(baseline: Route, tracer: ValueTracer, values: list[str]) -> list[str]:
    """Put the baseline's value first. Say so if the test no longer sends it."""
    value = tracer.value_like(baseline) or next(iter(values), None)
    if value is None:
        return []
    if value != baseline.value:
        say(f"{gate.quote(baseline.value)} is no longer sent where it was.")
    return [value, *(other for other in values if other != value)]


def _hop_display(progress: RunProgress) -> Callable[[str], None]:
    """Return a function that shows each flip, and gives each hop a line in a log."""
    hops_shown: set[str] = set()

    def show(line: str) -> None:
        progress.show(line)
        hop, _, _ = line.rpartition(":")
        if not progress.is_in_terminal and hop not in hops_shown:
            hops_shown.add(hop)
            progress.say(hop)

    return show


def _print_route(folder: Path, other_values: Sequence[str], *, prints_json: bool) -> None:
    route = load_route(folder)
    if route is None:
        return
    if prints_json:
        click.echo(as_json(route), nl=False)
        return
    lines = list(format_route(route))
    if other_values:
        suggested = other_values[:MAX_SUGGESTED_VALUES]
        choices = ", ".join(f"--follow {shlex.quote(value)}" for value in suggested)
        lines += ["", f"Other values: {choices}"]
    lines += ["", f"Report: {folder / 'report.html'}"]
    for line in lines:
        click.echo(gate.quote(line))
