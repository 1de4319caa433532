"""`straybit cluster`: start the reference cluster and keep it running for experiments."""

from __future__ import annotations

import json
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from straybit.cli._options import emit, emit_or_print, json_option, option, seed_option
from straybit.cli._screen import busy
from straybit.cli._settings import as_settings, defences_option, size_options
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing import end, start
from straybit.targets.reference.standing.cluster_file import FOLDER, Card
from straybit.targets.reference.standing.lookup import find_cluster
from straybit.targets.reference.standing.status import Status, read_status

STANDING = [name for name in BACKENDS if name != "sim"]
"""Backends whose clusters other processes can reach.

Virtual time only advances while its own process waits.
"""
SHOWN = 10
"""Maximum number of disagreements to print; `--json` has all of them."""
_FLIP = json.dumps(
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


def open_cluster(folder: Path) -> AbstractContextManager[Cluster]:
    """Connect to the cluster that `--cluster` stands for; see `find_cluster`."""
    return find_cluster(folder, say=partial(click.echo, err=True))


@click.group("cluster")
def command() -> None:
    """Start the reference cluster and keep it running until `down`."""


@command.command("up")
@cluster_option
@defences_option
@size_options
@option("--backend", type=click.Choice(STANDING), default="process")
@seed_option
@json_option
@as_settings
def up(folder: Path, settings: Settings, as_json: bool) -> None:
    """Start the cluster, and print its addresses."""
    with busy("starting the cluster"):
        card = start(settings, folder)
    emit_or_print(_as_json(card, folder), _describe_cluster(card, folder), as_json=as_json)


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
        found = read_status(cluster)
    if as_json:
        emit(found)
    else:
        _print_status(found)
    sys.exit(0 if found.ok else 1)


def _as_json(card: Card, folder: Path) -> dict[str, object]:
    services = card.wanted.topology.services()
    return {
        "endpoint": next(iter(card.endpoints.values()), ""),
        "endpoints": card.endpoints,
        "access_key": card.access_key,
        "secret_key": card.secret_key,
        "nodes": [{"name": s.name, "kind": str(s.kind), "region": s.region} for s in services],
        "proxy": "http://{}:{}".format(*card.proxy),
        "network": "http://{}:{}".format(*(card.network or card.proxy)),
        "backend": card.wanted.backend,
        "defences": sorted(card.wanted.defences),
        "folder": str(folder),
    }


def _describe_cluster(card: Card, folder: Path) -> Iterator[str]:
    """Yield the lines that give the endpoint, the credentials, and commands to try."""
    counts = Counter(str(s.kind) for s in card.wanted.topology.services())
    url, *others = card.endpoints.values()
    proxy = "http://{}:{}".format(*card.proxy)
    yield (
        f"The cluster is up: {', '.join(f'{n} {kind}' for kind, n in counts.items())}, "
        "with a proxy on every link."
    )
    yield f"  endpoint    {url}{''.join(f', {other}' for other in others)}"
    yield f"  access key  {card.access_key}"
    yield f"  secret key  {card.secret_key}"
    yield f"  proxy       {proxy}"
    if card.network is not None:
        yield "  network     http://{}:{}, Toxiproxy, for network faults".format(*card.network)
    yield f"  defences    {', '.join(sorted(card.wanted.defences)) or 'none'}"
    yield f"  logs        {folder / 'logs'}"
    yield "Try:"
    yield (
        f"  export AWS_ACCESS_KEY_ID={card.access_key} AWS_SECRET_ACCESS_KEY={card.secret_key} "
        "AWS_REGION=us-east-1"
    )
    yield f"  aws --endpoint-url {url} s3 mb s3://photos"
    yield f"  aws --endpoint-url {url} s3 cp README.md s3://photos/"
    yield f"  curl -d '{_FLIP}' {proxy}/proxies/gossip-1:gossip-2/toxics"
    where = "" if folder == FOLDER else f" --cluster {folder}"
    yield f"  straybit cluster status{where}"
    yield f"  straybit restore{where} --plan"
    yield f"  straybit cluster down{where}"


def _print_status(status: Status) -> None:
    """Print the table of nodes, the disagreements and the alarms."""
    console = Console(highlight=False)
    table = Table("node", "region", "state", "knows", "wrong", "queued", "marked as failed")
    for node in status.nodes:
        style = None if node.state == "running" and not node.wrong else "bold red"
        cells = (
            node.name,
            node.region,
            node.state,
            str(node.knows),
            str(node.wrong),
            str(node.queued),
        )
        table.add_row(*cells, ", ".join(node.marked), style=style)
    console.print(table)
    for line in status.disagreements[:SHOWN]:
        console.print(line, markup=False)
    if len(status.disagreements) > SHOWN:
        console.print(f"and {len(status.disagreements) - SHOWN} more: `--json` has all of them")
    for alarm in status.alarms:
        who = ", ".join(alarm.by)
        console.print(
            f"alarm {alarm.name}: {alarm.culprit}, raised by {who}, {alarm.ago_s:.0f} s ago",
            markup=False,
        )
    console.print(
        "All is well."
        if status.ok
        else "Something is wrong. If the state is corrupted, run `straybit restore`."
    )
