"""`straybit run`: run one scenario."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from straybit.backends.signals import TimeLimit, TimeLimitReached
from straybit.cli._options import convert, emit_or_print, fresh_folder, option
from straybit.cli._runs import record_run
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, defences_option, run_options, size_options
from straybit.journal.file import JOURNAL
from straybit.journal.head import command_line, run_id
from straybit.journal.records import Error
from straybit.journal.result import RunResult, exit_code
from straybit.report.write import write_reports
from straybit.search.scenarios import Scenario, load_scenario
from straybit.search.scenarios.perform import perform_attempts
from straybit.targets.reference.backends import open_backend
from straybit.targets.reference.settings import Settings, format_defences
from straybit_nodes.topology import Topology


@click.command("run")
@click.argument("scenario", callback=convert(load_scenario), metavar="SCENARIO|FILE.py")
@defences_option
@option(
    "--recovery",
    type=click.Choice(["none", "rolling", "staged"]),
    default="staged",
    help="How to repair a broken cluster: not at all, by restarting one server at a time, "
    "or with a staged restore.",
)
@size_options
@option("--dry-run", is_flag=True, help="Print the faults that would be injected, and exit.")
@run_options
@as_settings
def command(
    scenario: Scenario,
    settings: Settings,
    dry_run: bool,
    time_s: float | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Run one scenario on the reference cluster.

    SCENARIO is a name from `straybit list scenarios`, or a Python file that defines one.
    """
    if dry_run:
        plan = _plan(scenario, settings.topology, settings.seed)
        emit_or_print(plan, plan, as_json=as_json)
        return

    name = run_id(scenario.name, settings.seed, format_defences(settings.defences))
    folder = fresh_folder(out, name)
    screen = Screen(as_json=as_json)
    try:
        result = _run_scenario(scenario, settings, folder, TimeLimit(time_s), screen)
    except TimeLimitReached as timeout:
        screen.say(f"{scenario.name}: {timeout}")
        if not (folder / JOURNAL).exists():  # the time was over before the scenario began
            with record_run(
                folder, "run", scenario=scenario.name, backend=settings.backend, seed=settings.seed
            ) as journal:
                journal.write(Error(what=str(timeout)))
        result = write_reports(folder)
    screen.show(result, folder)
    sys.exit(exit_code(result.verdict))


def _run_scenario(
    scenario: Scenario, settings: Settings, folder: Path, time_limit: TimeLimit, screen: Screen
) -> RunResult:
    with (
        open_backend(settings.backend) as backend,
        screen.live(scenario.name, settings.budgets) as show_phase,
        time_limit.enforced(),
    ):
        return perform_attempts(
            scenario,
            settings,
            backend,
            folder,
            command=command_line(),
            progress=show_phase,
            say=screen.say,
        )


def _plan(scenario: Scenario, topology: Topology, seed: int) -> tuple[str, ...]:
    """Return the faults that would be injected.

    Raises click.ClickException if a user's plan raises an error.
    """
    try:
        return tuple(map(str, scenario.plan(topology, seed)))
    except (Exception, SystemExit) as error:
        raise click.ClickException(
            f"the plan of {scenario.name} raised {type(error).__name__}: {error}"
        ) from None
