"""`straybit links`: list which service of a compose application calls which."""

from __future__ import annotations

from contextlib import closing

import click

from straybit.backends.containers.engine import find_engine
from straybit.cli._errors import one_line
from straybit.quoting import gate
from straybit.targets.compose.application import Application


@click.command("links", short_help="list which service of a compose application calls which")
@click.option(
    "-f", "--file", "files", multiple=True, metavar="FILE", help="Compose file; can be repeated."
)
@click.option("--watch", is_flag=True, help="List the connections of running containers instead.")
def command(files: tuple[str, ...], watch: bool) -> None:
    """List which service of a compose application calls which, with the evidence for each link."""
    with one_line(), closing(find_engine(any_clock=True)) as engine:
        application = Application(engine, files)
        if watch:
            counts = application.connections()
            reasons = {link: _count_connections(count) for link, count in counts.items()}
        else:
            reasons = application.links()

    if not reasons and watch:
        click.echo("No service is connected to another one.")
    elif not reasons:
        click.echo("No service calls another one. Try --watch while the application runs.")
    width = max((len(str(link)) for link in reasons), default=0)
    for link, reason in sorted(reasons.items()):
        click.echo(gate.quote(f"{link!s:<{width}}  {reason}"))


def _count_connections(count: int) -> str:
    return "1 connection" if count == 1 else f"{count} connections"
