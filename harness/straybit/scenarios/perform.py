"""Run a scenario: start the cluster, play the scenario, and write the journal and the reports."""

from __future__ import annotations

import os
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.backends.signals import interruption
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.journal.head import describe_run
from straybit.journal.result import RunResult
from straybit.report.write import write_reports
from straybit.scenarios import Scenario
from straybit.scenarios.run import BIN_S, Run
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.settings import Settings, describe_cluster
from straybit_faults.client import ProxyError
from straybit_nodes.gossip.rules import Rules

DEBUG = "STRAYBIT_DEBUG"
"""Environment variable that adds a traceback to the one-line message of an error."""

_EXPECTED_ERRORS = (BackendError, ControlError, ProxyError, OSError)
"""Errors whose messages are written for users."""
PACES = {1.0: "at full speed", 2.0: "at half speed", 4.0: "at a quarter of the speed"}
"""Speeds of the first try and of two more in slow motion,
in which a stall of the host matters less.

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
    """Play `scenario` once and write journal, logs and reports to `folder`,
    which must not contain a journal yet.

    `before` is recorded first: what is known from earlier attempts.
    Any error during the run,
    including a mistake in the scenario, is recorded as the reason for having no verdict.
    KeyboardInterrupt is raised again after the cluster has been stopped
    and the reports have been written.
    Raises OSError if the folder cannot be written.
    """
    folder.mkdir(parents=True, exist_ok=True)
    replay = settings.run_command(scenario.source or scenario.name)
    budgets = {name: budget_s * settings.pace for name, budget_s in settings.budgets.items()}
    head = describe_run(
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
            for record in (head, *before):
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
                _play(scenario, run)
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
    """Play as `perform` does.

    A run on a stalled host proves nothing: say so and repeat it slower, at most twice.
    Full speed is left out if it would overload the machine anyway.
    The last attempt's files are in `folder`, those of earlier attempts in `folder/try-N`.
    The last log names them.
    Raises what `perform` raises.
    """
    earlier: list[records.LogLine] = []
    paces = [*PACES]
    if scenario.is_heavy and backend.is_cramped:
        del paces[0]
        what = (
            f"played {PACES[paces[0]]}, "
            "because this machine has few processors for so many containers"
        )
        earlier.append(records.LogLine(at_s=0.0, service="host", what=what))
        say(f"{scenario.name}: {what}")
    for number, pace in enumerate(paces, 1):
        existing = set(folder.iterdir()) if folder.is_dir() else set()
        slowed = msgspec.structs.replace(settings, pace=settings.pace * pace)
        result = perform(
            scenario, slowed, backend, folder, command=command, progress=progress, before=earlier
        )
        why = result.host
        if not why or number == len(paces):
            break
        name, repeated = f"try-{number}", f"repeated {PACES[paces[number]]}"
        _set_aside(folder, existing, name)
        what = f"{name} proved nothing, and was {repeated}: {why}"
        earlier.append(records.LogLine(at_s=0.0, service="host", what=what))
        say(
            f"{scenario.name}: no verdict, {why}; {repeated}; "
            f"that attempt is kept in {folder / name}"
        )
    return result


def _set_aside(folder: Path, existing: set[Path], name: str) -> None:
    """Move the files of an attempt, all but the `existing` ones, into the subfolder `name`."""
    left = [path for path in folder.iterdir() if path not in existing]
    (folder / name).mkdir()
    for path in left:
        path.rename(folder / name / path.name)


@contextmanager
def record_errors(journal: Journal, what: str) -> Iterator[None]:
    """Record errors of the block in the journal, and suppress them.

    Interruptions are raised again, and so are errors from stopping the cluster after one.
    """
    try:
        yield
    except KeyboardInterrupt:
        journal.write(records.Interrupted())
        raise
    except (
        Exception,
        SystemExit,
    ) as error:  # scenarios are user code: they may raise anything, and that is no verdict
        journal.write(_error_record(error, what))
        if interruption(error):
            journal.write(records.Interrupted())
            raise
    finally:
        journal.write(records.RunEnded())


def _error_record(error: BaseException, what: str) -> records.Error:
    """Return the record of an error.

    If the error is unexpected, it names the file and line that raised it.
    """
    text = f"{type(error).__name__}: {error}"
    if isinstance(error, _EXPECTED_ERRORS):
        return records.Error(what=text, host=isinstance(error, BackendError) and error.slow)
    if os.environ.get(DEBUG):
        traceback.print_exception(error)
    frame = traceback.extract_tb(error.__traceback__)[-1]
    line = text.replace("\n", " ")
    return records.Error(
        what=f"{what} raised {line} ({Path(frame.filename).name}, line {frame.lineno})"
    )


def _play(scenario: Scenario, run: Run) -> None:
    """Play the scenario.

    Then record the trials that it forgot, services that exited, and gaps in their logs.
    """
    try:
        scenario.play(run)
        for id_ in run.unrecorded():
            what = (
                f"trial {id_} was begun and never recorded: "
                "write run.record(trial.finish()) in the scenario"
            )
            run.record(records.Error(what=what))
    finally:
        run.close()
        for exit_ in run.cluster.exits():
            what = f"exited unexpectedly with status {exit_.status}"
            run.record(
                records.LogLine(at_s=exit_.t - run.started, service=exit_.service, what=what)
            )
            if exit_.host:
                run.record(records.Error(what=f"{exit_.service}: {exit_.host}", host=True))
        for gap in run.cluster.system.lost():
            run.record(records.Error(what=gap, host=True))
