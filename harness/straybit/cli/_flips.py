"""Replay flips: start a system, play one trial, and leave a run folder with its report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

import click

from straybit.cli._options import bad_parameter, fresh_folder
from straybit.cli._runs import record_run
from straybit.cli._screen import Screen
from straybit.journal.head import run_id
from straybit.journal.records import Expectation
from straybit.journal.result import exit_code
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.write import write_reports
from straybit.target import System
from straybit.targets.compose.target import Compose
from straybit.targets.reference.backends import ClusterBackend, open_backend
from straybit.targets.reference.settings import Settings, describe_cluster
from straybit.targets.reference.system import ClusterSystem
from straybit.targets.start import find_target, start_target
from straybit.trial.errors import TargetError
from straybit.trial.flips import check_flip
from straybit.trial.trial import Trial
from straybit.trial.trials import target_command
from straybit_faults.flip import Flip


def replay_on_cluster(
    ids: Sequence[str], settings: Settings, *, aftershock: bool, out: Path | None, screen: Screen
) -> int:
    """Play one trial on the reference cluster; return the exit code.

    Raises click.BadParameter for impossible flips.
    """
    with bad_parameter("FLIP"):
        flips = tuple(map(Flip.parse, ids))
        for flip in flips:
            check_flip(flip, settings.topology)
    folder = fresh_folder(out, run_id("replay", settings.seed))
    replay = settings.replay_command(flips) + (" --aftershock" if aftershock else "")
    with open_backend(settings.backend) as runner:
        head = describe_cluster(settings.topology, settings.defences)
        head |= {"backend": settings.backend, "date": runner.clock.date(), "now": runner.clock.now}
        start = _start_cluster(runner, settings, folder)
        return _replay(
            flips, start, settings, folder, screen, replay=replay, aftershock=aftershock, **head
        )


def replay_on_target(
    ids: Sequence[str],
    name: str,
    settings: Settings,
    *,
    aftershock: bool,
    out: Path | None,
    screen: Screen,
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
    replay = target_command(name, flips, settings.seed, settings.budgets, aftershock=aftershock)
    head = {"backend": "docker" if isinstance(target, Compose) else "process", "target": name}
    start = start_target(target, name=name, seed=settings.seed, folder=folder)
    return _replay(
        flips, start, settings, folder, screen, replay=replay, aftershock=aftershock, **head
    )


@contextmanager
def _start_cluster(runner: ClusterBackend, settings: Settings, folder: Path) -> Iterator[System]:
    with runner.start(
        settings.topology, defences=settings.defences, seed=settings.seed, folder=folder
    ) as cluster:
        yield ClusterSystem(cluster, checksum=settings.checksum)


def _replay(
    flips: Sequence[Flip],
    start: AbstractContextManager[System],
    settings: Settings,
    folder: Path,
    screen: Screen,
    *,
    replay: str,
    aftershock: bool,
    **head: Any,  # noqa: ANN401 - as for record_run
) -> int:
    """Play one trial on the system that `start` starts, and write its journal and reports.

    Return the exit code.
    """
    budgets = settings.budgets
    head |= {"scenario": "single", "seed": settings.seed, "budgets": budgets, "replay": replay}
    with (
        screen.live("replay", budgets) as progress,
        record_run(folder, "replay", **head) as journal,
    ):
        progress("starting the system")
        with start as system:
            progress("trial")
            trial = Trial(
                system,
                *flips,
                budgets=budgets,
                aftershock=aftershock,
                start=journal.start,
                replay=replay,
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
