"""map.html: one file without scripts or network access, made from a map alone;
and the campaign's other files.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.campaign import map_words
from straybit.campaign.map import BitCell, FieldRow, Map
from straybit.outcome import Outcome
from straybit.report.template import template
from straybit_faults.wire import Field

_NOT_TESTED = (
    "other messages on this link, and other links",
    "the same message with other values",
    "more than one bit at a time",
    "what timers and retries would do afterwards",
)

PER_LINE = 40
"""Bytes per line: as many as fit the width of a page."""
CELL_W, CELL_H = 24, 11
HEAD = 30
LINE = HEAD + 8 * CELL_H + 14
WIDTH = PER_LINE * CELL_W


def map_html(found: Map, *, replay: str = "") -> str:
    """Return the page.

    The same map gives the same bytes. `replay` is the command for a trial, with `ID` for its id.
    """
    return template("map.html.j2").render(
        map=found,
        words=map_words,
        draw={
            "width": WIDTH,
            "height": _height(found),
            "frames": _place_frames,
            "cells": _place_cells,
        },
        outcomes=[outcome for outcome in Outcome if outcome is not Outcome.INVALID],
        not_tested=_NOT_TESTED,
        replay=replay,
    )


def write_map(found: Map, folder: Path) -> Path:
    """Write map.html, map.json and map.txt, and return the page's path. Raises OSError."""
    (folder / "map.json").write_bytes(
        msgspec.json.format(msgspec.json.encode(found), indent=1) + b"\n"
    )
    (folder / "map.txt").write_text(map_words.map_text(found))
    page = folder / "map.html"
    page.write_text(map_html(found, replay=f"straybit replay ID --run {folder}"))
    return page


def _height(found: Map) -> int:
    """Return the height of the whole message, in pixels."""
    last = max((row.at + row.length for row in found.fields), default=0)
    return (last + PER_LINE - 1) // PER_LINE * LINE


def _place_frames(row: FieldRow) -> Iterator[tuple[int, int, int]]:
    """Yield (x, y, width) of a field's part on each line."""
    at, end = row.at, row.at + row.length
    while at < end:
        line, column = divmod(at, PER_LINE)
        count = min(end - at, PER_LINE - column)
        yield column * CELL_W, line * LINE + HEAD - 14, count * CELL_W
        at += count


def _place_cells(row: FieldRow) -> Iterator[tuple[int, int, int, BitCell | None]]:
    """Yield (x, y, number, cell) of each bit of a field.

    The cell is None if the bit was not tried.
    """
    known = {cell.bit: cell for cell in row.cells}
    for bit in range(row.bits):
        byte, in_byte = Field(row.name, 0, row.length, row.cls, row.number).locate(bit)
        line, column = divmod(row.at + byte, PER_LINE)
        yield (
            column * CELL_W + 1,
            line * LINE + HEAD + (7 - in_byte) * CELL_H + 1,
            bit,
            known.get(bit),
        )
