"""Replay flips: start a system, play one trial, and leave a run folder with its report."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path

import click

from straybit.cli._options import fresh_folder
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
from straybit_faults.flip import Flip, FlipIdError


def replay_on_cluster(ids: Sequence[str], settings: Settings, *, out: Path | None, screen: Screen) -> int:
    """Play one trial on the reference cluster; return the exit code. Raises click.BadParameter for impossible flips."""
    flips = _parsed(ids)
    try:
        for flip in flips:
            check_flip(flip, settings.topology)
    except FlipIdError as error:
        raise click.BadParameter(str(error), param_hint="FLIP") from None
    folder = fresh_folder(out, run_id("replay", settings.seed))
    with open_backend(settings.backend) as runner:
        head = describe_run(
            "single",
            command=command_line(),
            id=folder.name,
            backend=settings.backend,
            seed=settings.seed,
            date=runner.clock.date(),
            budgets=settings.budgets,
            replay=settings.replay_command(flips),
            **describe_cluster(settings.topology, settings.defences),
        )
        start = partial(_cluster, runner, settings, folder)
        return _replay(flips, head, start, folder, screen, now=runner.clock.now)


def replay_on_target(
    ids: Sequence[str], name: str, settings: Settings, *, aftershock: bool, out: Path | None, screen: Screen
) -> int:
    """Play one trial on the target `name`; return the exit code.

    Raises click.BadParameter for a target that cannot be found and for impossible flips.
    """
    flips = _parsed(ids)
    try:
        target = find_target(name)
    except TargetError as error:
        raise click.BadParameter(str(error)) from None
    folder = fresh_folder(out, run_id("replay", settings.seed))
    options = [*(["--aftershock"] if aftershock else []), *options_of("process", settings.seed, settings.budgets)]
    head = describe_run(
        "single",
        command=command_line(),
        id=folder.name,
        backend="docker" if isinstance(target, Compose) else "process",
        seed=settings.seed,
        target=name,
        budgets=settings.budgets,
        replay=shlex.join(["straybit", "replay", *ids, "--target", name, *options]),
    )
    start = partial(start_target, target, name=name, seed=settings.seed, folder=folder)
    return _replay(flips, head, start, folder, screen, aftershock=aftershock)


def _parsed(ids: Sequence[str]) -> tuple[Flip, ...]:
    try:
        return tuple(map(Flip.parse, ids))
    except FlipIdError as error:
        raise click.BadParameter(str(error), param_hint="FLIP") from None


@contextmanager
def _cluster(runner: ClusterBackend, settings: Settings, folder: Path) -> Iterator[System]:
    topology, defences = settings.topology, settings.defences
    with runner.start(topology, defences=defences, seed=settings.seed, folder=folder) as cluster:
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
                with journal.phase("trial"), trial:
                    pass
            assert trial.record is not None, "a trial that was left without an error has been judged"
            journal.write(trial.record)
            if trial.record.outcome is not Outcome.INVALID:
                met = trial.record.outcome not in DANGEROUS
                detail = f"{trial.record.outcome}: {trial.record.why}"
                journal.write(Expectation(text="the flip is not dangerous", met=met, detail=detail))
    result = write_reports(folder)
    screen.show(result, folder)
    for each in result.trials:
        screen.say(f"outcome {each.outcome}: {each.why}")
    return exit_code(result.verdict)
