"""The layout of the map: a column for each role, and a line for each link and disk; pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from straybit.search.checksum_map.places import FilePlace
from straybit.search.checksum_map.verdicts import PlaceRow, PlaceVerdict

COLUMN_WIDTH = 250
FIRST_COLUMN = 80
HEAD_HEIGHT = 100
LINE_HEIGHT = 62


@dataclass(frozen=True, kw_only=True)
class PictureLine:
    """A link from the column at `start` to that at `end`, or a disk, with its numbered rows."""

    medium: str
    start: int
    end: int
    y: int
    rows: Sequence[tuple[int, PlaceRow]]

    @property
    def is_disk(self) -> bool:
        """Whether its places are files."""
        return self.medium == FilePlace.medium

    @property
    def verdict(self) -> PlaceVerdict:
        """The worst verdict of its places."""
        return min((row.verdict for _, row in self.rows), key=list(PlaceVerdict).index)


@dataclass(frozen=True, kw_only=True)
class Picture:
    """`columns` has the position of each role."""

    width: int
    height: int
    columns: Mapping[str, int]
    lines: Sequence[PictureLine]


def draw(nodes: Mapping[str, Sequence[str]], rows: Sequence[PlaceRow]) -> Picture:
    """Return the layout."""
    columns = {role: FIRST_COLUMN + index * COLUMN_WIDTH for index, role in enumerate(nodes)}
    by_line = defaultdict(list)
    for number, row in enumerate(rows, 1):
        by_line[row.roles, row.medium].append((number, row))

    lines = []
    next_y = dict.fromkeys(columns.values(), HEAD_HEIGHT)
    for (roles, medium), numbered in by_line.items():
        start, end = columns[roles[0]], columns[roles[-1]]
        left, right = sorted((start, end))
        crossed = [x for x in next_y if x == left or left < x < right]
        y = max(next_y[x] for x in crossed)
        next_y |= dict.fromkeys(crossed, y + LINE_HEIGHT)
        lines.append(PictureLine(medium=medium, start=start, end=end, y=y, rows=numbered))
    return Picture(
        width=FIRST_COLUMN + len(columns) * COLUMN_WIDTH,
        height=max(next_y.values(), default=HEAD_HEIGHT) - LINE_HEIGHT // 3,
        columns=columns,
        lines=lines,
    )
