"""`straybit prove`: try the visits and the visitor's commands on a copy, without a fault."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

import click

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, find_engine
from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import names_visitor
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.cli._project import find_project
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.reach import require_copy
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.recording.plain_copy import start_plain_copy
from straybit.targets.compose.session import read_description
from straybit.targets.compose.system.visitor_commands import command_pairs
from straybit.targets.compose.writes.clients import ApplicationClient
from straybit.targets.compose.writes.proof import ProofError, await_application, prove
from straybit.targets.compose.writes.visits import open_visits, read_visits
from straybit_faults.client import ProxyError


@click.command("prove", short_help="try your visits, or `write` and `read`, without a fault")
@click.argument("folder", required=False, type=click.Path(path_type=Path, file_okay=False))
@click.option(
    "--again/--once",
    default=None,
    help="After a failure, keep the copy, and try again when you press Enter. "
    "Default: in a terminal.",
)
def command(folder: Path | None, again: bool | None) -> None:
    """Try each visit, and each `write` and `read` of the visitor, on a copy of the application.

    Each makes many writes, which another session must read back. If that fails, the message names
    the request and the reason. FOLDER has the description; the default is chaos-tests.

    Exit codes: 0 if all work, 1 if one does not, 2 if they could not be tried.
    """
    file = find_project(folder, ()).description
    may_repeat = sys.stdin.isatty() if again is None else again
    with one_line(ProxyError):
        if not file.is_file():
            raise ValueError(f"There is no {os.path.relpath(file)}. Run `straybit init` first.")
        with closing(find_engine()) as engine, closing(CopyStarters()) as copies:
            application, description = _read(engine, file)
            with start_plain_copy(application, description, copies=copies, say=say) as services:
                is_proven = _prove_all(_open_clients(services, application, description))
                while not is_proven and may_repeat and _await_edit():
                    is_proven = _prove_again(services, engine, file)
    if not is_proven:
        raise click.exceptions.Exit(1)


def _read(engine: Engine, file: Path) -> tuple[Application, Description]:
    """Raise TargetError for every mistake that needs no copy."""
    application = Application(engine, [str(file)])
    description = read_description(application, Description(), say)
    require_copy(application, description)
    visits = list(read_visits(application, description))
    if not (visits or any(map(names_visitor, description.write))):
        raise TargetError(
            f"{os.path.relpath(file)} has no `visits`, and no `write` and `read` for the visitor. "
            "Run `straybit record` to make a visit."
        )
    return application, description


def _open_clients(
    services: ComposeServices, application: Application, description: Description
) -> dict[str, ApplicationClient]:
    visits = open_visits(services, application, description).values()
    pairs = command_pairs(services, description).items()
    return {
        **{os.path.relpath(client.file.path): client for client in visits},
        **{f"`write` and `read` of {node}": client for node, client in pairs},
    }


def _prove_all(clients: Mapping[str, ApplicationClient]) -> bool:
    results = [_prove_one(name, client) for name, client in clients.items()]
    return all(results)


def _prove_one(name: str, client: ApplicationClient) -> bool:
    say(f"Trying {name}.")
    try:
        await_application(client)
        proof = prove(client)
    except ProofError as error:
        lines = [f"failed  {name}: {error}", *client.quote_outputs()]
        click.echo(gate.quote_lines("\n".join(lines)))
        return False
    noun = "edits" if client.edits else "writes"
    click.echo(f"proven  {name}: {proof.writes} {noun} were read back in {proof.seconds:.1f} s")
    return True


def _await_edit() -> bool:
    say("The copy keeps running. Edit the file, and press Enter to try again; or Ctrl-D to end.")
    return bool(sys.stdin.readline())


def _prove_again(services: ComposeServices, engine: Engine, file: Path) -> bool:
    try:
        return _prove_all(_open_clients(services, *_read(engine, file)))
    except (TargetError, BackendError) as error:  # a slip in the edit should not cost the copy
        click.echo(gate.quote_lines(str(error)))
        return False
