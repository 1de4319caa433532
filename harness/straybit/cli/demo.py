"""`straybit demo`: replay both incidents of 2008, without defences and with them."""

from __future__ import annotations

import os
import shlex
import signal
import sys
from collections.abc import Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from contextlib import contextmanager, suppress
from multiprocessing import get_context
from pathlib import Path
from typing import Any, NamedTuple

import click
import msgspec

from straybit.cli._options import emit, fresh_folder
from straybit.cli._runs import record_run
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, run_options
from straybit.journal import records
from straybit.journal.head import command_line, run_id
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult, exit_code
from straybit.report.terminal import print_verdict
from straybit.report.write import write_reports
from straybit.scenarios import find_scenario
from straybit.scenarios.perform import perform, perform_attempts
from straybit.scenarios.scenario import as_published
from straybit.targets.reference.backends import open_backend
from straybit.targets.reference.settings import Settings, sizes_of
from straybit.trial.budgets import options_of
from straybit_nodes.defences import parse_defences


class DemoRun(NamedTuple):
    """One of the demo's runs, and what is printed before it begins."""

    scenario: str
    defences: str
    shows: str

    @property
    def folder(self) -> str:
        """The name of its folder."""
        return f"{self.scenario}-{self.defences}"

    @property
    def expect(self) -> Verdict:
        """Its expected verdict: without defences it fails, as in 2008."""
        return Verdict.NOT_MET if self.defences == "none" else Verdict.MET

    def settings(self, demo: Settings) -> Settings:
        """Return the demo's settings with the defences of this run."""
        return msgspec.structs.replace(demo, defences=parse_defences(self.defences))


PARTS = (
    DemoRun(
        "june-2008",
        "none",
        "June 2008, as it happened: a load balancer changes single bytes of customers' objects.",
    ),
    DemoRun(
        "june-2008",
        "2008",
        "June 2008 again, but storage nodes verify the checksums that clients send:",
    ),
    DemoRun(
        "july-2008",
        "none",
        (
            "July 2008, as it happened: "
            "six bits flip in messages between servers, which have no checksum."
        ),
    ),
    DemoRun("july-2008", "2008", "July 2008 again, but every message has a checksum:"),
)


@click.command("demo")
@run_options
@as_settings
def command(settings: Settings, out: Path | None, as_json: bool) -> None:
    """Replay both S3 incidents of 2008 on the reference cluster,
    without defences and with those of 2008.

    Exits with 0 if the undefended runs failed as in 2008 and the defended ones passed.
    """
    folder = fresh_folder(out, run_id("demo", settings.seed))
    screen = Screen(as_json=as_json)
    try:
        _play_all(folder, settings, screen)
    except BaseException:
        with suppress(OSError):  # do not hide the original error
            write_reports(folder)
        raise
    result = write_reports(folder)
    for reason in result.reasons:
        screen.say(f"no verdict: {reason}")
    screen.say(f"report: {folder / 'report.html'}")
    if as_json:
        emit(result)
    sys.exit(exit_code(result.verdict))


def _play_all(folder: Path, settings: Settings, screen: Screen) -> None:
    """Play the four runs in order, each in its own folder.

    The demo's journal records their expected verdicts.
    """
    backend = open_backend(settings.backend)
    head: dict[str, Any] = {
        "backend": settings.backend,
        "seed": settings.seed,
        "budgets": settings.budgets,
    }
    replay = shlex.join(["straybit", "demo", *options_of(**head)])
    servers = sizes_of(settings.topology)
    with record_run(
        folder, "demo", scenario="demo", servers=servers, replay=replay, **head
    ) as journal:
        played = 0
        try:
            with backend as runner, _begin_all(settings, folder) as begun:
                for part in PARTS:
                    screen.say(part.shows)
                    journal.write(records.SubRun(folder=part.folder, expect=part.expect))
                    with screen.live(
                        f"{part.scenario}, defences {part.defences}", settings.budgets
                    ) as line:
                        if part in begun:
                            result = begun[part].result()
                        else:
                            scenario, own = find_scenario(part.scenario), part.settings(settings)
                            place = folder / part.folder
                            result = perform_attempts(
                                scenario,
                                own,
                                runner,
                                place,
                                command=command_line(),
                                progress=line,
                                say=screen.say,
                            )
                    print_verdict(result, screen.console)
                    if part.expect is Verdict.NOT_MET and not result.reasons:
                        journal.write(as_published(result))
                    played += 1
        finally:
            if played < len(PARTS):
                left = ", ".join(part.folder for part in PARTS[played:])
                journal.write(
                    records.Error(
                        what=f"only {played} of {len(PARTS)} runs finished; missing: {left}"
                    )
                )


@contextmanager
def _begin_all(settings: Settings, folder: Path) -> Iterator[dict[DemoRun, Future[RunResult]]]:
    """On virtual time, where runs cannot disturb each other,
    start all of them at once in separate processes.
    """
    if settings.backend != "sim":
        yield {}
        return
    with ProcessPoolExecutor(
        min(len(PARTS), os.cpu_count() or 1), get_context("spawn"), _ignore_interrupts
    ) as pool:
        try:
            yield {
                part: pool.submit(_play_alone, part, settings, folder, command_line())
                for part in PARTS
            }
        finally:
            pool.shutdown(wait=False, cancel_futures=True)


def _ignore_interrupts() -> None:
    """Ignore Ctrl-C; the parent process handles it."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)


def _play_alone(part: DemoRun, settings: Settings, folder: Path, command: str) -> RunResult:
    with open_backend(settings.backend) as runner:
        scenario, own = find_scenario(part.scenario), part.settings(settings)
        return perform(scenario, own, runner, folder / part.folder, command=command)
