"""Write the files of a map. map.html needs no scripts and no network access."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.disk import replace_files
from straybit.outcome import Outcome
from straybit.report.template import template
from straybit.search.campaign import map_words
from straybit.search.campaign.map import BitCell, FieldRow, Map
from straybit_faults.wire import Field

_NOT_TESTED = (
    "other messages on this link, and other links",
    "the same message with other values",
    "more than one bit at a time",
    "what timers and retries would do afterwards",
)

BYTES_PER_LINE = 40
"""Number of bytes that fit across the page. The sizes below are in pixels."""
CELL_WIDTH = 24
CELL_HEIGHT = 11
LABEL_HEIGHT = 30
LINE_HEIGHT = LABEL_HEIGHT + 8 * CELL_HEIGHT + 14
PAGE_WIDTH = BYTES_PER_LINE * CELL_WIDTH


def map_html(bit_map: Map, *, replay: str = "") -> str:
    """Return the HTML page of a map. The output is deterministic.

    `replay` is the command that replays a trial, with `ID` as a placeholder for the trial's id.
    """
    return template("map.html.j2").render(
        map=bit_map,
        words=map_words,
        draw={
            "width": PAGE_WIDTH,
            "height": _height(bit_map),
            "frames": _place_frames,
            "cells": _place_cells,
        },
        outcomes=[outcome for outcome in Outcome if outcome is not Outcome.INVALID],
        not_tested=_NOT_TESTED,
        replay=replay,
    )


def write_map(bit_map: Map, folder: Path) -> Path:
    """Write map.html, map.json and map.txt, and return the page's path. Raises OSError."""
    encoded = msgspec.json.format(msgspec.json.encode(bit_map), indent=1)
    files = {
        "map.json": encoded + b"\n",
        "map.txt": map_words.map_text(bit_map).encode(),
        "map.html": map_html(bit_map, replay=f"straybit replay ID --run {folder}").encode(),
    }
    replace_files(folder, files)
    return folder / "map.html"


def _height(bit_map: Map) -> int:
    """Return the height of the whole message, in pixels."""
    last = max((row.at + row.length for row in bit_map.fields), default=0)
    return (last + BYTES_PER_LINE - 1) // BYTES_PER_LINE * LINE_HEIGHT


def _place_frames(row: FieldRow) -> Iterator[tuple[int, int, int]]:
    """Yield (x, y, width) of a field's part on each line."""
    at = row.at
    end = row.at + row.length
    while at < end:
        line, column = divmod(at, BYTES_PER_LINE)
        count = min(end - at, BYTES_PER_LINE - column)
        yield column * CELL_WIDTH, line * LINE_HEIGHT + LABEL_HEIGHT - 14, count * CELL_WIDTH
        at += count


def _place_cells(row: FieldRow) -> Iterator[tuple[int, int, int, BitCell | None]]:
    """Yield (x, y, number, cell) of each bit of a field.

    The cell is None if the bit was not tried.
    """
    cells = {cell.bit: cell for cell in row.cells}
    field = Field(row.name, 0, row.length, row.cls, row.number)
    for bit in range(row.bits):
        byte, bit_in_byte = field.locate(bit)
        line, column = divmod(row.at + byte, BYTES_PER_LINE)
        x = column * CELL_WIDTH + 1
        y = line * LINE_HEIGHT + LABEL_HEIGHT + (7 - bit_in_byte) * CELL_HEIGHT + 1
        yield x, y, bit, cells.get(bit)
