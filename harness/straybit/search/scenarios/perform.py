"""Run a scenario: start the cluster, call the scenario, and write the journal and reports."""

from __future__ import annotations

import os
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.backends.signals import TimeLimitReached, interruption
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.journal.head import describe_run
from straybit.journal.result import RunResult
from straybit.report.write import write_reports
from straybit.search.scenarios import Scenario
from straybit.search.scenarios.run import BIN_S, Run
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.settings import Settings, describe_cluster
from straybit_faults.client import ProxyError, ProxySilentError
from straybit_nodes.gossip.rules import Rules

DEBUG_VARIABLE = "STRAYBIT_DEBUG"
"""Environment variable that adds a traceback to the one-line message of an error."""

_EXPECTED_ERRORS = (BackendError, ControlError, ProxyError, OSError)
"""Errors whose messages are written for users."""
PACES = {1.0: "at full speed", 2.0: "at half speed", 4.0: "at a quarter of the speed"}
"""Slowdown factors for the first attempt and two retries, with their descriptions.

In slow motion, a stall of the host matters less.
A host that stalls every time is unsuitable for measurements.
"""


def perform(
    scenario: Scenario,
    settings: Settings,
    backend: ClusterBackend,
    folder: Path,
    *,
    command: str = "",
    progress: Callable[[str], None] = lambda _: None,
    before: Iterable[records.JournalRecord] = (),
) -> RunResult:
    """Run `scenario` once, and write the journal, logs and reports to `folder`.

    `folder` must not contain a journal yet.
    `before` has records about earlier attempts, which are written first.
    Any error during the run, including a mistake in the scenario,
    is recorded as the reason why there is no verdict.
    KeyboardInterrupt is raised again after the cluster has been stopped
    and the reports have been written.
    Raises OSError if the folder cannot be written.
    """
    folder.mkdir(parents=True, exist_ok=True)
    replay = settings.run_command(scenario.source or scenario.name)
    budgets = {name: budget_s * settings.pace for name, budget_s in settings.budgets.items()}
    run_started = describe_run(
        scenario.name,
        command=command or replay,
        id=folder.name,
        backend=settings.backend,
        seed=settings.seed,
        date=backend.clock.date(),
        recovery=settings.recovery,
        budgets=budgets,
        bin_s=BIN_S,
        replay=replay,
        not_tested=scenario.not_tested,
        **describe_cluster(settings.topology, settings.defences),
    )
    rules = Rules().slowed(settings.pace).patient(scenario.patience)
    journal = Journal(folder / "journal.ndjson", clock=backend.clock.now)
    try:
        with journal:
            for record in (run_started, *before):
                journal.write(record)
            with record_errors(journal, scenario.name), ExitStack() as stack:
                with journal.phase("start"):
                    progress("starting the cluster")
                    cluster = backend.start(
                        settings.topology,
                        defences=settings.defences,
                        rules=rules,
                        seed=settings.seed,
                        folder=folder,
                    )
                    stack.enter_context(cluster)
                run = Run(
                    cluster,
                    journal,
                    seed=settings.seed,
                    recovery=settings.recovery,
                    budgets=budgets,
                    pace=settings.pace,
                    replay=replay,
                    progress=progress,
                )
                _run_scenario(scenario, run)
    except BaseException:
        with suppress(OSError):  # the first error is the one to report
            write_reports(folder)
        raise
    return write_reports(folder)


def perform_attempts(
    scenario: Scenario,
    settings: Settings,
    backend: ClusterBackend,
    folder: Path,
    *,
    command: str = "",
    progress: Callable[[str], None] = lambda _: None,
    say: Callable[[str], None] = lambda _: None,
) -> RunResult:
    """Call `perform`, and retry in slow motion, at most twice, if the host stalled.

    Each retry is reported through `say` and in the journal of the last attempt.
    Full speed is skipped if it would overload the machine anyway.
    The last attempt's files are in `folder`, and earlier attempts are in `folder/try-N`.
    Raises the same errors as `perform`.
    """
    notes: list[records.LogLine] = []
    paces = list(PACES)
    if scenario.is_heavy and backend.has_few_cpus:
        del paces[0]
        note = (
            f"running {PACES[paces[0]]}, "
            "because this machine has too few processors for so many containers"
        )
        notes.append(records.LogLine(at_s=0.0, service="host", what=note))
        say(f"{scenario.name}: {note}")

    for attempt, pace in enumerate(paces, 1):
        existing = set(folder.iterdir()) if folder.is_dir() else set()
        slowed = msgspec.structs.replace(settings, pace=settings.pace * pace)
        result = perform(
            scenario, slowed, backend, folder, command=command, progress=progress, before=notes
        )
        host_problem = result.host
        if not host_problem or attempt == len(paces):
            break

        subfolder = f"try-{attempt}"
        _archive_attempt(folder, existing, subfolder)
        next_speed = PACES[paces[attempt]]
        note = f"{subfolder} had no verdict, and was repeated {next_speed}: {host_problem}"
        notes.append(records.LogLine(at_s=0.0, service="host", what=note))
        say(
            f"{scenario.name}: no verdict, {host_problem}; repeated {next_speed}; "
            f"that attempt is kept in {folder / subfolder}"
        )
    return result


def _archive_attempt(folder: Path, existing: set[Path], name: str) -> None:
    """Move the files in `folder`, except those in `existing`, into the subfolder `name`."""
    new_paths = [path for path in folder.iterdir() if path not in existing]
    (folder / name).mkdir()
    for path in new_paths:
        path.rename(folder / name / path.name)


@contextmanager
def record_errors(journal: Journal, what: str) -> Iterator[None]:
    """Record errors of the block in the journal, and suppress them.

    `what` is the name of the running code. It starts the message of an unexpected error.
    KeyboardInterrupt is re-raised. So is an error during the cleanup after an interrupt.
    """
    try:
        yield
    except TimeLimitReached as timeout:
        journal.write(records.Error(what=str(timeout)))
        raise
    except KeyboardInterrupt:
        journal.write(records.Interrupted())
        raise
    except (Exception, SystemExit) as error:  # scenarios are user code, and may raise anything
        journal.write(_error_record(error, what))
        if interruption(error):
            journal.write(records.Interrupted())
            raise
    finally:
        journal.write(records.RunEnded())


def _error_record(error: BaseException, source: str) -> records.Error:
    """Return the record of an error.

    For an unexpected error, the record includes the file and line that raised it.
    """
    text = f"{type(error).__name__}: {error}"
    if isinstance(error, _EXPECTED_ERRORS):
        is_slow = isinstance(error, BackendError) and error.slow
        return records.Error(what=text, host=is_slow or isinstance(error, ProxySilentError))
    if os.environ.get(DEBUG_VARIABLE):
        traceback.print_exception(error)
    frame = traceback.extract_tb(error.__traceback__)[-1]
    line = text.replace("\n", " ")
    return records.Error(
        what=f"{source} raised {line} ({Path(frame.filename).name}, line {frame.lineno})"
    )


def _run_scenario(scenario: Scenario, run: Run) -> None:
    """Call the scenario, then report unrecorded trials, unexpected exits and gaps in the logs."""
    try:
        scenario.play(run)
        for trial_id in run.unrecorded():
            message = (
                f"trial {trial_id} was started but not recorded: "
                "write run.record(trial.finish()) in the scenario"
            )
            run.record(records.Error(what=message))
    finally:
        run.close()
        _record_exits(run)
        for gap in run.cluster.system.lost():
            run.record(records.Error(what=gap, host=True))


def _record_exits(run: Run) -> None:
    for crash in run.cluster.exits():
        message = f"exited unexpectedly with status {crash.status}"
        run.record(records.LogLine(at_s=crash.t - run.started, service=crash.service, what=message))
        if crash.host:
            run.record(records.Error(what=f"{crash.service}: {crash.host}", host=True))
