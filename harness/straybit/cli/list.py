"""`straybit list`: the names that other commands take."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import click
from rich.console import Console
from rich.table import Table
from rich.text import Text

from straybit.cli._options import emit, json_option
from straybit.quoting.gate import quote
from straybit.search.scenarios import SCENARIOS, find_scenario
from straybit_faults.toxics import TOXICS
from straybit_faults.wire import Wire
from straybit_faults.wires import UnknownWireError, find_wire, wire_names
from straybit_nodes.defences import DEFENCES
from straybit_nodes.topology import Topology

_Row = dict[str, object]


def _scenarios() -> list[_Row]:
    scenarios = [find_scenario(name) for name in SCENARIOS]
    return [
        {"name": scenario.name, "what": scenario.title, "incident": scenario.incident}
        for scenario in scenarios
    ]


def _defences() -> list[_Row]:
    return [
        {"name": defence.name, "of": defence.of, "kind": str(defence.kind), "what": defence.what}
        for defence in DEFENCES.values()
    ]


def _links() -> list[_Row]:
    return [
        {"name": link.name, "wire": link.wire, "role": str(link.role)}
        for link in Topology().links()
    ]


def _wires() -> Iterator[tuple[str, Wire]]:
    """Yield each wire with its name. Report wires that fail to load on standard error."""
    for name in wire_names():
        try:
            yield name, find_wire(name)
        except UnknownWireError as error:
            click.echo(quote(f"{name} is left out: {error}"), err=True)


def _messages() -> list[_Row]:
    return [{"name": kind, "wire": name} for name, wire in _wires() for kind in wire.kinds]


def _fields() -> list[_Row]:
    rows: list[_Row] = []
    for wire_name, wire in _wires():
        for message in wire.kinds:
            for field, field_class, bits in wire.fields(message):
                rows.append(
                    {
                        "name": field,
                        "message": message,
                        "wire": wire_name,
                        "class": str(field_class),
                        "bits": bits,
                    }
                )
    return rows


def _faults() -> list[_Row]:
    rows: list[_Row] = []
    for name, toxic in TOXICS.items():
        # The docstring of a toxic's module begins with "name: what it does."
        docstring = sys.modules[toxic.__module__].__doc__ or ""
        summary = docstring.partition("\n")[0]
        description = summary.partition(": ")[2]
        rows.append({"name": name, "what": description.rstrip(".")})
    return rows


_FIELDS_HEADER = ["FIELD", "MESSAGE", "WIRE", "CLASS", "BITS"]
"""Only the list of fields has a header. The other lists are self-explanatory."""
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

    lines = [_format_cells(row) for row in rows]
    if what == "fields":
        lines.insert(0, _FIELDS_HEADER)
    console = Console(highlight=False)
    if console.is_terminal:
        _print_wrapped(lines, console)
    else:
        _print_aligned(lines)


def _format_cells(row: _Row) -> list[str]:
    return ["any" if value is None else str(value) for value in row.values()]


def _print_wrapped(lines: list[list[str]], console: Console) -> None:
    """Print a table in which long texts are wrapped in their column."""
    table = Table.grid(padding=(0, 2))
    for cells in lines:
        table.add_row(*map(Text, cells))
    console.print(table)


def _print_aligned(lines: list[list[str]]) -> None:
    """Print a table with one line for each row, for programs that read it."""
    columns = zip(*lines, strict=True)
    widths = [max(map(len, column)) for column in columns]
    for cells in lines:
        padded = [cell.ljust(width) for cell, width in zip(cells, widths, strict=True)]
        click.echo("  ".join(padded).rstrip())
