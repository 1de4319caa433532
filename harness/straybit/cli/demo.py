"""`straybit demo`: replay both incidents of 2008, without defences and with them."""

from __future__ import annotations

import os
import shlex
import signal
import sys
from collections.abc import Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from contextlib import contextmanager
from multiprocessing import active_children, get_context
from pathlib import Path
from typing import NamedTuple

import click
import msgspec

from straybit.backends.signals import Terminated, TimeLimit, raise_on_termination
from straybit.chaos.trial.budgets import replay_options
from straybit.cli._options import emit, fresh_folder
from straybit.cli._runs import record_run, reports_on_error
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, run_options
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.journal.head import command_line, run_id
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult, exit_code
from straybit.report.demo_runs import as_published
from straybit.report.terminal import print_details, print_verdict
from straybit.report.write import write_reports
from straybit.search.scenarios import find_scenario
from straybit.search.scenarios.perform import perform, perform_attempts
from straybit.targets.reference.backends import ClusterBackend, open_backend
from straybit.targets.reference.settings import Settings, sizes_of
from straybit_nodes.defences import parse_defences

WORKER_STOP_TIMEOUT_S = 10.0
"""How long an interrupted worker may take to write its report before it is killed."""


class DemoRun(NamedTuple):
    """One of the demo's runs, and the introduction that is printed before it."""

    scenario: str
    defences: str
    introduction: str

    @property
    def folder(self) -> str:
        """The name of the run's folder."""
        return f"{self.scenario}-{self.defences}"

    @property
    def expect(self) -> Verdict:
        """The expected verdict. A run without defences fails, as in 2008."""
        return Verdict.NOT_MET if self.defences == "none" else Verdict.MET

    def settings(self, demo: Settings) -> Settings:
        """Return the demo's settings with the defences of this run."""
        return msgspec.structs.replace(demo, defences=parse_defences(self.defences))


RUNS = (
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
def command(settings: Settings, time_s: float | None, out: Path | None, as_json: bool) -> None:
    """Replay both S3 incidents of 2008, without defences and with those of 2008.

    The exit code is 0 if the undefended runs failed as in 2008 and the defended ones passed.
    """
    folder = fresh_folder(out, run_id("demo", settings.seed))
    screen = Screen(as_json=as_json)
    with reports_on_error(folder):
        _record_demo(folder, settings, TimeLimit(time_s), screen)

    result = write_reports(folder)
    screen.say("")
    print_verdict(result, screen.console)
    print_details(result, screen.console)
    for reason in result.reasons:
        screen.say(f"no verdict: {reason}")
    screen.say(f"report: {folder / 'report.html'}")
    if as_json:
        emit(result)
    sys.exit(exit_code(result.verdict))


def _record_demo(folder: Path, settings: Settings, time_limit: TimeLimit, screen: Screen) -> None:
    """Perform the four runs in order, and record their expected verdicts in the demo's journal."""
    unopened_backend = open_backend(settings.backend)
    options = replay_options(settings.backend, settings.seed, settings.budgets)
    with record_run(
        folder,
        "demo",
        scenario="demo",
        servers=sizes_of(settings.topology),
        replay=shlex.join(["straybit", "demo", *options]),
        backend=settings.backend,
        seed=settings.seed,
        budgets=settings.budgets,
    ) as journal:
        unfinished = [*RUNS]
        try:
            with (
                unopened_backend as backend,
                _start_in_parallel(settings, folder) as futures,
                time_limit.enforced(),
            ):
                backend.reuses_containers = True
                for run in RUNS:
                    screen.say(run.introduction)
                    journal.write(records.SubRun(folder=run.folder, expect=run.expect))
                    result = _finish_run(run, futures.get(run), settings, backend, folder, screen)
                    print_verdict(result, screen.console, in_demo=True)
                    if run.expect is Verdict.NOT_MET and not result.reasons:
                        journal.write(as_published(result))
                    unfinished.remove(run)
        finally:
            if unfinished:
                _record_unfinished(journal, unfinished)


def _finish_run(
    run: DemoRun,
    future: Future[RunResult] | None,
    settings: Settings,
    backend: ClusterBackend,
    folder: Path,
    screen: Screen,
) -> RunResult:
    """Wait for a run that a worker has started, or else perform it here."""
    title = f"{run.scenario}, defences {run.defences}"
    with screen.live(title, settings.budgets, is_brief=True) as show_phase:
        if future is not None:
            return future.result()
        return perform_attempts(
            find_scenario(run.scenario),
            run.settings(settings),
            backend,
            folder / run.folder,
            command=command_line(),
            progress=show_phase,
            say=screen.say,
        )


def _record_unfinished(journal: Journal, unfinished: list[DemoRun]) -> None:
    finished_count = len(RUNS) - len(unfinished)
    missing = ", ".join(run.folder for run in unfinished)
    problem = f"only {finished_count} of {len(RUNS)} runs finished; missing: {missing}"
    journal.write(records.Error(what=problem))


@contextmanager
def _start_in_parallel(
    settings: Settings, folder: Path
) -> Iterator[dict[DemoRun, Future[RunResult]]]:
    """Start all runs in worker processes, if they are on virtual time.

    In real time, runs would slow each other down, so none is started.
    """
    if settings.backend != "sim":
        yield {}
        return

    other_children = set(active_children())
    worker_count = min(len(RUNS), os.cpu_count() or 1)
    # The undefended July takes longest. If it began last, the other workers would wait for it.
    longest_first = sorted(RUNS, key=lambda run: run.folder != "july-2008-none")
    with ProcessPoolExecutor(worker_count, get_context("spawn"), _ignore_ctrl_c) as pool:
        try:
            yield {
                run: pool.submit(_perform_in_worker, run, settings, folder, command_line())
                for run in longest_first
            }
        except BaseException:
            # The pool cannot cancel a run that has begun.
            workers = set(active_children()) - other_children
            for worker in workers:
                worker.terminate()
            for worker in workers:
                worker.join(WORKER_STOP_TIMEOUT_S)
                worker.kill()
            raise


def _ignore_ctrl_c() -> None:
    """Ignore Ctrl-C in a worker; the parent process handles it."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)


def _perform_in_worker(run: DemoRun, settings: Settings, folder: Path, command: str) -> RunResult:
    scenario = find_scenario(run.scenario)
    try:
        with raise_on_termination(), open_backend(settings.backend) as backend:
            return perform(
                scenario, run.settings(settings), backend, folder / run.folder, command=command
            )
    except Terminated:
        os._exit(1)  # the report is written; returning would start the next run
