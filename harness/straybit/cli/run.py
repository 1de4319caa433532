"""`straybit run`: play one scenario."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from straybit.cli._options import convert, emit_or_print, fresh_folder, option
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, defences_option, run_options, size_options
from straybit.journal.head import command_line, run_id
from straybit.journal.result import exit_code
from straybit.scenarios import Scenario, load_scenario
from straybit.scenarios.perform import perform_attempts
from straybit.targets.reference.backends import open_backend
from straybit.targets.reference.settings import Settings, defences_word
from straybit_nodes.topology import Topology


@click.command("run")
@click.argument("scenario", callback=convert(load_scenario), metavar="SCENARIO|FILE.py")
@defences_option
@option("--recovery", type=click.Choice(["none", "rolling", "staged"]), default="staged")
@size_options
@option("--dry-run", is_flag=True, help="Print the faults that would be injected, and exit.")
@run_options
@as_settings
def command(
    scenario: Scenario, settings: Settings, dry_run: bool, out: Path | None, as_json: bool
) -> None:
    """Run one scenario on the reference cluster.

    SCENARIO is a name from `straybit list scenarios`, or a Python file that defines one.
    """
    if dry_run:
        plan = _plan(scenario, settings.topology, settings.seed)
        emit_or_print(plan, plan, as_json=as_json)
        return
    folder = fresh_folder(
        out, run_id(scenario.name, settings.seed, defences_word(settings.defences))
    )
    screen = Screen(as_json=as_json)
    with (
        open_backend(settings.backend) as runner,
        screen.live(scenario.name, settings.budgets) as progress,
    ):
        result = perform_attempts(
            scenario,
            settings,
            runner,
            folder,
            command=command_line(),
            progress=progress,
            say=screen.say,
        )
    screen.show(result, folder)
    sys.exit(exit_code(result.verdict))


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
