"""`straybit cluster`: start the reference cluster and keep it running for experiments."""

from __future__ import annotations

import json
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table
from rich.text import Text

from straybit.cli._options import emit, emit_or_print, json_option, option, seed_option
from straybit.cli._screen import busy
from straybit.cli._settings import as_settings, defences_option, size_options
from straybit.quoting.gate import quote
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing import end, start
from straybit.targets.reference.standing.cluster_file import FOLDER, ClusterFile
from straybit.targets.reference.standing.lookup import find_cluster
from straybit.targets.reference.standing.status import Status, read_status

STANDING_BACKENDS = [name for name in BACKENDS if name != "sim"]
"""Backends whose clusters other processes can reach.

The simulator is excluded: its virtual time advances only inside its own process.
"""
MAX_PRINTED_DISAGREEMENTS = 10
"""Maximum number of disagreements to print; `--json` has all of them."""
_EXAMPLE_FLIP = json.dumps(
    {
        "name": "one-bit",
        "type": "bitflip",
        "stream": "upstream",
        "attributes": {
            "wire": "gossip",
            "message": "state",
            "ordinal": 0,
            "field": "version",
            "bits": [62],
        },
    }
)

cluster_option = option(
    "--cluster",
    "folder",
    type=click.Path(path_type=Path),
    default=FOLDER,
    help="Folder of the cluster.",
)


def open_cluster(folder: Path) -> AbstractContextManager[ReferenceCluster]:
    """Connect to the cluster that `--cluster` names; see `find_cluster`."""
    return find_cluster(folder, say=lambda text: click.echo(quote(text), err=True))


@click.group("cluster")
def command() -> None:
    """Start the reference cluster and keep it running until `down`."""


@command.command("up")
@cluster_option
@defences_option
@size_options
@option(
    "--backend",
    type=click.Choice(STANDING_BACKENDS),
    default="process",
    help="Where the reference cluster runs.",
)
@seed_option
@json_option
@as_settings
def up(folder: Path, settings: Settings, as_json: bool) -> None:
    """Start the cluster, and print its addresses."""
    with busy("starting the cluster"):
        cluster_file = start(settings, folder)
    emit_or_print(
        _as_json(cluster_file, folder), _describe_cluster(cluster_file, folder), as_json=as_json
    )


@command.command("down")
@cluster_option
@json_option
def down(folder: Path, as_json: bool) -> None:
    """Stop the cluster and delete its data; its logs are kept."""
    with busy("stopping the cluster"):
        end(folder)
    line = f"The cluster has stopped, and its data is deleted. Its logs are in {folder / 'logs'}."
    emit_or_print({"folder": str(folder), "ended": True}, [line], as_json=as_json)


@command.command("status")
@cluster_option
@json_option
def status(folder: Path, as_json: bool) -> None:
    """Print every node, wrong values, and alarms.

    If `straybit cluster up` has started no cluster here,
    use the one that `docker compose up` started.
    The exit code is 0 if all is well, 1 if not, and 2 if there is no cluster.
    """
    with open_cluster(folder) as cluster:
        cluster_status = read_status(cluster)
    if as_json:
        emit(cluster_status)
    else:
        _print_status(cluster_status)
    sys.exit(0 if cluster_status.ok else 1)


def _url(address: tuple[str, int]) -> str:
    host, port = address
    return f"http://{host}:{port}"


def _as_json(cluster_file: ClusterFile, folder: Path) -> dict[str, object]:
    nodes = [
        {"name": service.name, "kind": str(service.kind), "region": service.region}
        for service in cluster_file.wanted.topology.services()
    ]
    return {
        "endpoint": next(iter(cluster_file.endpoints.values()), ""),
        "endpoints": cluster_file.endpoints,
        "access_key": cluster_file.access_key,
        "secret_key": cluster_file.secret_key,
        "nodes": nodes,
        "proxy": _url(cluster_file.proxy),
        "network": _url(cluster_file.network or cluster_file.proxy),
        "backend": cluster_file.wanted.backend,
        "defences": sorted(cluster_file.wanted.defences),
        "folder": str(folder),
    }


def _describe_cluster(cluster_file: ClusterFile, folder: Path) -> Iterator[str]:
    """Yield the lines that give the endpoint, the credentials, and commands to try."""
    counts = Counter(str(service.kind) for service in cluster_file.wanted.topology.services())
    services = ", ".join(f"{count} {kind}" for kind, count in counts.items())
    endpoints = [*cluster_file.endpoints.values()]
    url = endpoints[0]
    proxy = _url(cluster_file.proxy)

    yield f"The cluster is up: {services}, with a proxy on every link."
    yield f"  endpoint    {', '.join(endpoints)}"
    yield f"  access key  {cluster_file.access_key}"
    yield f"  secret key  {cluster_file.secret_key}"
    yield f"  proxy       {proxy}"
    if cluster_file.network is not None:
        yield f"  network     {_url(cluster_file.network)}, Toxiproxy, for network faults"
    yield f"  defences    {', '.join(sorted(cluster_file.wanted.defences)) or 'none'}"
    yield f"  logs        {folder / 'logs'}"
    yield "Try:"
    yield (
        f"  export AWS_ACCESS_KEY_ID={cluster_file.access_key} "
        f"AWS_SECRET_ACCESS_KEY={cluster_file.secret_key} AWS_REGION=us-east-1"
    )
    yield f"  aws --endpoint-url {url} s3 mb s3://photos"
    yield f"  aws --endpoint-url {url} s3 cp README.md s3://photos/"
    yield f"  curl -d '{_EXAMPLE_FLIP}' {proxy}/proxies/gossip-1:gossip-2/toxics"
    folder_option = "" if folder == FOLDER else f" --cluster {folder}"
    yield f"  straybit cluster status{folder_option}"
    yield f"  straybit restore{folder_option} --plan"
    yield f"  straybit cluster down{folder_option}"


def _print_status(status: Status) -> None:
    """Print the table of nodes, the disagreements and the alarms."""
    console = Console(highlight=False)
    console.print(_tabulate_nodes(status))
    for line in _describe_problems(status):
        console.print(Text(quote(line)))
    if status.ok:
        console.print("All is well.")
    else:
        console.print("Something is wrong. If the state is corrupted, run `straybit restore`.")


def _tabulate_nodes(status: Status) -> Table:
    table = Table("node", "region", "state", "knows", "wrong", "queued", "marked as failed")
    for node in status.nodes:
        is_healthy = node.state == "running" and not node.wrong
        marked = ", ".join(node.marked)
        values = (node.name, node.region, node.state, node.knows, node.wrong, node.queued, marked)
        cells = [Text(quote(str(value))) for value in values]
        table.add_row(*cells, style=None if is_healthy else "bold red")
    return table


def _describe_problems(status: Status) -> Iterator[str]:
    yield from status.disagreements[:MAX_PRINTED_DISAGREEMENTS]
    omitted = len(status.disagreements) - MAX_PRINTED_DISAGREEMENTS
    if omitted > 0:
        yield f"and {omitted} more: `--json` has all of them"
    for alarm in status.alarms:
        raised_by = ", ".join(alarm.by)
        yield f"alarm {alarm.name}: {alarm.culprit}, raised by {raised_by}, {alarm.ago_s:.0f} s ago"
