"""Replay flips: start a system, run one trial, and write its journal and reports."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click

from straybit.backends.signals import TimeLimit
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.trials import target_command
from straybit.cli._campaigns import compare_outcomes, find_spec
from straybit.cli._errors import one_line
from straybit.cli._exit import NO_VERDICT
from straybit.cli._options import bad_parameter, emit, fresh_folder
from straybit.cli._runs import record_run, reports_on_error
from straybit.cli._screen import Screen, busy
from straybit.journal import records
from straybit.journal.head import run_id
from straybit.journal.result import exit_code
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.facts import OWN_DEFENCES
from straybit.report.write import write_reports
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.spec import Setup
from straybit.target import System
from straybit.targets.command_trials import open_trial
from straybit.targets.compose.target import Compose
from straybit.targets.reference.backends import ClusterBackend, open_backend
from straybit.targets.reference.settings import Settings, describe_cluster, describe_defences
from straybit.targets.reference.system import ClusterSystem
from straybit.targets.start import find_target, start_target
from straybit_faults.flip import Flip


@dataclass(frozen=True, kw_only=True)
class ReplayOptions:
    """The options of `straybit replay` that apply to every kind of system."""

    settings: Settings
    aftershock: bool
    provoke: str = ""
    time_limit: TimeLimit
    out: Path | None
    screen: Screen

    def make_folder(self) -> Path:
        """Create and return the folder of the run. Raises click.BadParameter."""
        return fresh_folder(self.out, run_id("replay", self.settings.seed))


def parse_flips(flip_ids: Sequence[str]) -> tuple[Flip, ...]:
    """Parse flip ids. Raises click.BadParameter."""
    with bad_parameter("FLIP"):
        return tuple(Flip.parse(flip_id) for flip_id in flip_ids)


def replay_on_cluster(flips: Sequence[Flip], options: ReplayOptions) -> int:
    """Run one trial on the reference cluster, and return the exit code."""
    settings = options.settings
    folder = options.make_folder()
    replay = settings.replay_command(flips)
    if options.aftershock:
        replay += " --aftershock"

    with open_backend(settings.backend) as backend:
        return _run_trial(
            flips,
            _start_cluster(backend, settings, folder),
            options,
            folder,
            replay=replay,
            backend=settings.backend,
            date=backend.clock.date(),
            now=backend.clock.now,
            **describe_cluster(settings.topology, settings.defences),
        )


def replay_on_target(flips: Sequence[Flip], name: str, options: ReplayOptions) -> int:
    """Run one trial on the target `name`, and return the exit code.

    Raises click.BadParameter if the target cannot be found.
    """
    try:
        target = find_target(name)
    except TargetError as error:
        raise click.BadParameter(str(error)) from None

    settings = options.settings
    folder = options.make_folder()
    replay = target_command(
        name,
        flips,
        settings.seed,
        settings.budgets,
        aftershock=options.aftershock,
        provoke=options.provoke,
    )
    return _run_trial(
        flips,
        start_target(target, name=name, seed=settings.seed, folder=folder),
        options,
        folder,
        replay=replay,
        backend="docker" if isinstance(target, Compose) else "process",
        target=name,
        defended=OWN_DEFENCES,
    )


def replay_stepped(
    ids: tuple[str, ...], campaign: Path | None, setup: Setup, backend: str, options: ReplayOptions
) -> int:
    """Run a campaign's trial, or flips, step by step as a campaign does. Return the exit code.

    If `backend` is empty, use the campaign's backend, or `sim` for flip ids.
    """
    with one_line():
        spec, original, original_backend = find_spec(ids, campaign, setup)
    backend = backend or original_backend or "sim"
    folder = options.make_folder()

    with (
        reports_on_error(folder),
        record_run(
            folder,
            "replay",
            scenario="single",
            backend=backend,
            seed=spec.setup.seed,
            target=spec.setup.target or "reference",
            defences=spec.setup.defences,
            defended=describe_defences(spec.setup.defences),
        ) as journal,
        busy("repeating the trial"),
        closing(Player()) as player,
        options.time_limit.enforced(),
    ):
        trial = player.attempts(backend, spec)[-1]
        journal.write(trial)
        if trial.outcome is not Outcome.INVALID:
            journal.write(
                _expect_harmless(trial) if original is None else _expect_same(original, trial)
            )

    result = write_reports(folder)
    if not result.trials:
        raise click.ClickException(f"no verdict: {result.reasons[0]}")
    (trial,) = result.trials
    screen = options.screen
    if screen.as_json:
        emit(trial)
    screen.say(f"outcome: {trial.outcome.words} ({trial.why})")
    screen.say(f"report: {folder / 'report.html'}")
    if original is not None:
        return compare_outcomes(spec.id, original.outcome, trial.outcome, screen.say)
    if trial.outcome is Outcome.INVALID:
        return NO_VERDICT
    return int(trial.outcome in DANGEROUS)


@contextmanager
def _start_cluster(backend: ClusterBackend, settings: Settings, folder: Path) -> Iterator[System]:
    with backend.start(
        settings.topology, defences=settings.defences, seed=settings.seed, folder=folder
    ) as cluster:
        yield ClusterSystem(cluster, checksum=settings.checksum)


def _run_trial(
    flips: Sequence[Flip],
    start_system: AbstractContextManager[System],
    options: ReplayOptions,
    folder: Path,
    *,
    replay: str,
    **run_facts: Any,  # noqa: ANN401 - as for record_run
) -> int:
    """Start the system, run one trial on it and report the result. Return the exit code."""
    screen = options.screen
    budgets = options.settings.budgets
    with (
        reports_on_error(folder),
        screen.live("replay", budgets) as show_phase,
        record_run(
            folder,
            "replay",
            scenario="single",
            seed=options.settings.seed,
            budgets=budgets,
            replay=replay,
            **run_facts,
        ) as journal,
        options.time_limit.enforced(),
    ):
        show_phase("starting the system")
        with start_system as system:
            show_phase("trial")
            opened = open_trial(
                system,
                *flips,
                provoke=options.provoke,
                budgets=budgets,
                aftershock=options.aftershock,
                start=journal.start,
                replay=replay,
                raises=False,
            )
            with opened as trial, journal.phase("trial"):
                record = trial.play()
            journal.write(record)
            if record.outcome is not Outcome.INVALID:
                journal.write(_expect_harmless(record))

    result = write_reports(folder)
    screen.show(result, folder)
    for record in result.trials:
        screen.say(f"outcome: {record.outcome.words} ({record.why})")
    return exit_code(result.verdict)


def _expect_harmless(trial: records.Trial) -> records.Expectation:
    return records.Expectation(
        text="the flip is not dangerous",
        met=trial.outcome not in DANGEROUS,
        detail=f"{trial.outcome.words}: {trial.why}",
    )


def _expect_same(original: records.Trial, trial: records.Trial) -> records.Expectation:
    """Return the expectation that `trial` has the same outcome as `original`."""
    return records.Expectation(
        text=f'the outcome is "{original.outcome.words}" again',
        met=trial.outcome is original.outcome,
        detail=f"{trial.outcome.words}: {trial.why}",
        about=(trial.id,),
    )
