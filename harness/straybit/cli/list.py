"""`straybit list`: the names that other commands take."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import click
from rich.console import Console
from rich.table import Table
from rich.text import Text

from straybit.cli._options import emit, json_option
from straybit.scenarios import SCENARIOS, find_scenario
from straybit_faults.toxics import TOXICS
from straybit_faults.wire import Wire
from straybit_faults.wires import UnknownWireError, find_wire, wire_names
from straybit_nodes.defences import DEFENCES
from straybit_nodes.topology import Topology

_Row = dict[str, object]


def _scenarios() -> list[_Row]:
    found = [find_scenario(name) for name in SCENARIOS]
    return [{"name": s.name, "what": s.title, "incident": s.incident} for s in found]


def _defences() -> list[_Row]:
    return [
        {"name": d.name, "of": d.of, "kind": str(d.kind), "what": d.what} for d in DEFENCES.values()
    ]


def _links() -> list[_Row]:
    return [{"name": s.name, "wire": s.wire, "role": str(s.role)} for s in Topology().links()]


def _wires() -> Iterator[tuple[str, Wire]]:
    """Yield each wire with its name. One that cannot be loaded is named on standard error."""
    for name in wire_names():
        try:
            yield name, find_wire(name)
        except UnknownWireError as error:
            click.echo(f"{name} is left out: {error}", err=True)


def _messages() -> list[_Row]:
    return [{"name": kind, "wire": name} for name, wire in _wires() for kind in wire.kinds]


def _fields() -> list[_Row]:
    return [
        {"name": field, "message": kind, "wire": name, "class": str(cls), "bits": size}
        for name, wire in _wires()
        for kind in wire.kinds
        for field, cls, size in wire.fields(kind)
    ]


def _faults() -> list[_Row]:
    titles = {
        name: (sys.modules[toxic.__module__].__doc__ or "").partition("\n")[0]
        for name, toxic in TOXICS.items()
    }
    return [
        {"name": name, "what": title.partition(": ")[2].rstrip(".")}
        for name, title in titles.items()
    ]


LISTS = {
    "scenarios": _scenarios,
    "defences": _defences,
    "links": _links,
    "messages": _messages,
    "fields": _fields,
    "faults": _faults,
}


@click.command("list")
@click.argument("what", type=click.Choice(list(LISTS)))
@json_option
def command(what: str, as_json: bool) -> None:
    """List the names that other commands take."""
    rows = LISTS[what]()
    if as_json:
        emit(rows)
        return
    cells = [["any" if value is None else str(value) for value in row.values()] for row in rows]
    console = Console(highlight=False)
    if console.is_terminal:  # long texts are wrapped in their column
        table = Table.grid(padding=(0, 2))
        for line in cells:
            table.add_row(*map(Text, line))
        console.print(table)
        return
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for line in cells:
        click.echo(
            "  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip()
        )
