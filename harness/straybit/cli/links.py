"""`straybit links`: list which service of a compose application calls which,
and why straybit believes so.
"""

from __future__ import annotations

from contextlib import closing

import click

from straybit.backends.containers.engine import find_engine
from straybit.cli._errors import one_line
from straybit.targets.compose.application import Application


@click.command("links", short_help="list which service of a compose application calls which")
@click.option(
    "-f", "--file", "files", multiple=True, metavar="FILE", help="Compose file; can be repeated."
)
@click.option("--watch", is_flag=True, help="List the connections of running containers instead.")
def command(files: tuple[str, ...], watch: bool) -> None:
    """List which service of a compose application calls which, and why straybit believes so."""
    with one_line(), closing(find_engine(any_clock=True)) as engine:
        application = Application(engine, files)
        links = application.links()
        if watch:
            counts = application.connections()
            links = {
                link: f"{count} connection{'s' * (count > 1)}" for link, count in counts.items()
            }
    if not links:
        click.echo(
            "no service calls another one"
            + (" now" if watch else "; try --watch while the application runs")
        )
    width = max((len(str(link)) for link in links), default=0)
    for link, reason in sorted(links.items()):
        click.echo(f"{link!s:<{width}}  {reason}")
