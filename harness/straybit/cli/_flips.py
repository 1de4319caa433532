"""Replay flips: start a system, play one trial, and leave a run folder with its report."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import click

from straybit.cli._options import bad_parameter, fresh_folder
from straybit.cli._screen import Screen
from straybit.journal.file import Journal
from straybit.journal.head import command_line, describe_run, run_id
from straybit.journal.records import Expectation, RunStarted
from straybit.journal.result import exit_code
from straybit.outcome import DANGEROUS, Outcome
from straybit.report import write_reports
from straybit.scenarios.perform import on_record
from straybit.target import System
from straybit.targets.compose.target import Compose
from straybit.targets.find import find_target
from straybit.targets.reference.backends import ClusterBackend, open_backend
from straybit.targets.reference.settings import Settings, describe_cluster
from straybit.targets.start import start_target
from straybit.trial.budgets import options_of
from straybit.trial.errors import TargetError
from straybit.trial.flips import check_flip
from straybit.trial.trial import Trial
from straybit_faults.flip import Flip


def replay_on_cluster(ids: Sequence[str], settings: Settings, *, out: Path | None, screen: Screen) -> int:
    """Play one trial on the reference cluster; return the exit code. Raises click.BadParameter for impossible flips."""
    with bad_parameter("FLIP"):
        flips = tuple(map(Flip.parse, ids))
        for flip in flips:
            check_flip(flip, settings.topology)
    folder = fresh_folder(out, run_id("replay", settings.seed))
    with open_backend(settings.backend) as runner:
        about = describe_cluster(settings.topology, settings.defences)
        replay = settings.replay_command(flips)
        head = _describe(folder, settings, backend=settings.backend, date=runner.clock.date(), replay=replay, **about)
        start = partial(_start_cluster, runner, settings, folder)
        return _replay(flips, head, start, folder, screen, now=runner.clock.now)


def replay_on_target(
    ids: Sequence[str], name: str, settings: Settings, *, aftershock: bool, out: Path | None, screen: Screen
) -> int:
    """Play one trial on the target `name`; return the exit code.

    Raises click.BadParameter for a target that cannot be found and for impossible flips.
    """
    with bad_parameter("FLIP"):
        flips = tuple(map(Flip.parse, ids))
    try:
        target = find_target(name)
    except TargetError as error:
        raise click.BadParameter(str(error)) from None
    folder = fresh_folder(out, run_id("replay", settings.seed))
    options = [*(["--aftershock"] if aftershock else []), *options_of("process", settings.seed, settings.budgets)]
    replay = shlex.join(["straybit", "replay", *ids, "--target", name, *options])
    backend = "docker" if isinstance(target, Compose) else "process"
    head = _describe(folder, settings, backend=backend, target=name, replay=replay)
    start = partial(start_target, target, name=name, seed=settings.seed, folder=folder)
    return _replay(flips, head, start, folder, screen, aftershock=aftershock)


def _describe(folder: Path, settings: Settings, **more: Any) -> RunStarted:  # noqa: ANN401 - as for describe_run
    """Return the first record of the run's journal."""
    return describe_run(
        "single", command=command_line(), id=folder.name, seed=settings.seed, budgets=settings.budgets, **more
    )


@contextmanager
def _start_cluster(runner: ClusterBackend, settings: Settings, folder: Path) -> Iterator[System]:
    with runner.start(settings.topology, defences=settings.defences, seed=settings.seed, folder=folder) as cluster:
        yield cluster.system


def _replay(
    flips: Sequence[Flip],
    head: RunStarted,
    start: Callable[[], AbstractContextManager[System]],
    folder: Path,
    screen: Screen,
    *,
    aftershock: bool = False,
    now: Callable[[], float] = time.monotonic,
) -> int:
    """Play one trial on the system that `start` starts, and write its journal and reports. Return the exit code."""
    with screen.live("replay", head.budgets) as progress, Journal(folder / "journal.ndjson", clock=now) as journal:
        journal.write(head)
        with on_record(journal, "replay"):
            progress("starting the system")
            with start() as system:
                progress("trial")
                trial = Trial(
                    system,
                    *flips,
                    budgets=head.budgets,
                    aftershock=aftershock,
                    start=journal.start,
                    replay=head.replay,
                    raises=False,
                )
                with journal.phase("trial"):
                    record = trial.play()
            journal.write(record)
            if record.outcome is not Outcome.INVALID:
                met = record.outcome not in DANGEROUS
                detail = f"{record.outcome}: {record.why}"
                journal.write(Expectation(text="the flip is not dangerous", met=met, detail=detail))
    result = write_reports(folder)
    screen.show(result, folder)
    for each in result.trials:
        screen.say(f"outcome {each.outcome}: {each.why}")
    return exit_code(result.verdict)
