"""`straybit compose`: the reference cluster as a compose file."""

from __future__ import annotations

from pathlib import Path

import click

from straybit.cli._settings import read_size, size_options
from straybit.disk import replace_file
from straybit.targets.compose.containers.image import build_context
from straybit.targets.reference.compose_file import compose_yaml, links_yaml
from straybit_nodes.topology import Topology


@click.command("compose")
@size_options
@click.option(
    "--gossip-only",
    type=click.IntRange(2),
    metavar="N",
    help="Only this many gossip nodes, without storage nodes and load balancers.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    help="File to write [default: standard output].",
)
@click.option(
    "--links",
    metavar="FILE",
    default="",
    help="Write the long list of links to this file, relative to the compose file's folder.",
)
@click.option(
    "--proxy-context",
    is_flag=True,
    help="Write what `docker build -` needs for the proxy's image instead.",
)
def command(
    servers: tuple[int, int],
    balancers: tuple[int, int],
    gossip_only: int | None,
    out: Path | None,
    links: str,
    proxy_context: bool,
) -> None:
    """Write a compose file for the reference cluster."""
    try:
        if gossip_only:
            topology = Topology.gossip_only(gossip_only)
        else:
            topology = read_size(servers, balancers)
        if proxy_context:
            content = build_context()
        else:
            content = compose_yaml(topology, links_file=links).encode()
    except ValueError as error:
        raise click.UsageError(str(error)) from None
    if links and not proxy_context:
        folder = out.parent if out else Path()
        replace_file(folder / links, links_yaml(topology).encode())
    if out is None:
        click.echo(content, nl=False)
    else:
        replace_file(out, content)
