"""`straybit disrupt`: find out whether work happens exactly once, whatever the network does."""

from __future__ import annotations

import os
import re
import sys
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import click
import msgspec

from straybit.apps.application.folder import recording_errors, remove_old_files
from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.explorer import explore
from straybit.apps.disrupt.files import ALL_FILES, REPORT_FILE, load_report, read_report, rewrite
from straybit.apps.disrupt.history import HISTORY_FILE, DisruptHistory
from straybit.apps.disrupt.options import BUDGET_S, DisruptOptions
from straybit.apps.disrupt.recorder import DisruptRecorder
from straybit.apps.disrupt.results import DisruptReport, Shard
from straybit.apps.disrupt.subjects import open_subject
from straybit.apps.disrupt.text import format_report
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.cli._options import DURATION, convert, is_given, seed_option, time_option
from straybit.cli._subjects import store_options, subject_fields, subject_options
from straybit.disk import replace_files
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
from straybit_faults.client import ProxyError

DEFAULT_FOLDER = Path("straybit-out/disrupt")
REPEAT_FOLDER = Path("straybit-out/disrupt-repeat")


def _parse_shard(text: str) -> Shard:
    match = re.fullmatch(r"([0-9]{1,4})/([0-9]{1,4})", text.strip())
    if match is None or not 1 <= int(match[1]) <= int(match[2]):
        raise ValueError(f"Expected K/N with K from 1 to N, such as 2/8, not {text!r}.")
    return Shard(int(match[1]), int(match[2]))


@click.command("disrupt", short_help="find out whether work can happen twice, or get lost")
@subject_options
@store_options
@click.option(
    "--budget",
    "budget_s",
    type=DURATION,
    default=f"{BUDGET_S:g}s",
    show_default=True,
    help="How long the application may take to recover from a fault.",
)
@click.option(
    "--wait",
    "wait_s",
    type=DURATION,
    help="How long work may be late before it is lost. The default is three budgets, or 15s.",
)
@click.option(
    "--baseline",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    metavar="FILE",
    help="Earlier output of --json. The run fails only if something has become worse.",
)
@click.option(
    "--only",
    multiple=True,
    metavar="WORDS",
    help="Try only the disruptions whose line has all these words; can be repeated.",
)
@click.option(
    "--repeat",
    multiple=True,
    metavar="ID",
    help="Try only this one; can be repeated. Reports show the whole command.",
)
@click.option(
    "--all",
    "tries_all",
    is_flag=True,
    help="Try every fault on every message, instead of one of each class.",
)
@click.option(
    "--shard",
    metavar="K/N",
    callback=convert(_parse_shard),
    help="Try only part K of N. `straybit report DIR...` joins the parts.",
)
@click.option("--no-resend", is_flag=True, help="Do not send a failed step again.")
@click.option("--control", is_flag=True, help="Apply no fault. Any finding is a false alarm.")
@seed_option
@time_option
@click.option("--json", "prints_json", is_flag=True, help=f"Print only {REPORT_FILE}.")
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=DEFAULT_FOLDER,
    show_default=True,
    help="Folder for the run's files.",
)
@click.argument("test", nargs=-1, required=True, metavar="-- COMMAND...")
def command(
    budget_s: float,
    wait_s: float | None,
    baseline: Path | None,
    only: tuple[str, ...],
    repeat: tuple[str, ...],
    tries_all: bool,
    shard: Shard | None,
    no_resend: bool,
    control: bool,
    seed: int,
    time_s: float | None,
    prints_json: bool,
    out: Path,
    test: tuple[str, ...],
    **subject: object,
) -> None:
    """Repeat the test COMMAND, and lose, cut or delay one message each time.

    \b
    straybit disrupt -- npm run e2e
    straybit disrupt --budget 10s --time 10m -- pytest tests/e2e
    straybit disrupt --through REDIS_URL -- npm test

    straybit reads the databases, and checks that each step of the test happens exactly once.
    """  # noqa: D301 - click looks for the character \b, after which it wraps no lines
    gate.learn_environment(os.environ.items())
    if repeat and not is_given("out"):
        out = REPEAT_FOLDER
    options = DisruptOptions(
        test=test,
        **subject_fields(subject),
        budget_s=budget_s,
        wait_s=wait_s,
        seed=seed,
        time_s=time_s,
        only=only,
        repeat=repeat,
        control=control,
        tries_all=tries_all,
        shard=shard,
        resends=not no_resend,
    )
    with one_line():
        remove_old_files(out, ALL_FILES, result=REPORT_FILE, baseline=baseline)
        options.validate()
        earlier = None if baseline is None else read_report(baseline)
        out.mkdir(parents=True, exist_ok=True)
        try:
            _run(options, out, earlier, baseline)
        finally:  # an aborted run still reports the disruptions that it finished
            result = rewrite(out)
            print_report(out, prints_json=prints_json)
    if earlier is not None:
        for expectation in result.expectations:
            if not expectation.met:
                say(f"Not in the baseline: {expectation.detail}")
    if result.verdict is Verdict.NO_VERDICT:
        raise click.UsageError(" ".join(result.reasons))
    sys.exit(exit_code(result.verdict))


def _run(
    options: DisruptOptions,
    folder: Path,
    baseline: DisruptReport | None,
    baseline_file: Path | None,
) -> None:
    allowance = TimeAllowance(options.time_s)
    progress = RunProgress()
    progress.show("Setting up the proxies, and recording the test")
    with Journal(folder / JOURNAL) as journal:
        recorder = DisruptRecorder(journal, options, baseline)
        recorder.write_reports = partial(rewrite, folder)
        if is_same_file(folder / REPORT_FILE, baseline_file):
            record_result_is_baseline(journal, may_update=not options.control)
        try:
            with recording_errors(journal), progress.shown(), ExitStack() as cleanup:
                with allowance.preparing():
                    runs, recorded = cleanup.enter_context(open_subject(options, progress.say))
                cleanup.callback(progress.show, "Removing the proxies")
                cleanup.callback(_store_history, recorded.usual.history, folder)
                explore(runs, recorded, options, recorder, progress, time_s=allowance.left_s())
        except ProxyError as error:
            raise DisruptError(f"The run broke off: {error}. Try again.") from error
        finally:
            recorder.end()


def _store_history(history: DisruptHistory, folder: Path) -> None:
    replace_files(folder, {HISTORY_FILE: msgspec.json.encode(history)})


def print_report(folder: Path, *, prints_json: bool) -> None:
    """Print the findings of the run in a folder."""
    report = load_report(folder)
    if report is None:
        return
    if prints_json:
        click.echo(as_json(report), nl=False)
        return
    for line in (*format_report(report), "", f"Report: {folder / 'report.html'}"):
        click.echo(gate.quote(line))
