"""The positions of a map's fields and bits, in pixels; templates/charts.html.j2 draws them."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.campaign.map import BitCell, FieldRow, Map
from straybit_faults.wire import Field

PER_LINE = 40
"""Bytes per line: as many as fit the width of a page."""
CELL_W, CELL_H = 24, 11
HEAD = 30
LINE = HEAD + 8 * CELL_H + 14
WIDTH = PER_LINE * CELL_W


def height(found: Map) -> int:
    """Return the height of the whole message."""
    last = max((row.at + row.length for row in found.fields), default=0)
    return (last + PER_LINE - 1) // PER_LINE * LINE


def frames(row: FieldRow) -> Iterator[tuple[int, int, int]]:
    """Yield (x, y, width) of a field's part on each line."""
    at, end = row.at, row.at + row.length
    while at < end:
        line, column = divmod(at, PER_LINE)
        count = min(end - at, PER_LINE - column)
        yield column * CELL_W, line * LINE + HEAD - 14, count * CELL_W
        at += count


def cells(row: FieldRow) -> Iterator[tuple[int, int, int, BitCell | None]]:
    """Yield (x, y, number, cell) of each bit of a field; the cell is None if the bit was not tried."""
    known = {cell.bit: cell for cell in row.cells}
    for bit in range(row.bits):
        byte, in_byte = Field(row.name, 0, row.length, row.cls, row.number).locate(bit)
        line, column = divmod(row.at + byte, PER_LINE)
        yield column * CELL_W + 1, line * LINE + HEAD + (7 - in_byte) * CELL_H + 1, bit, known.get(bit)
