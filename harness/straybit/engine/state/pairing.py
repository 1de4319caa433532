"""Tell which of two sets of rows without keys are versions of the same row.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from functools import partial

from straybit.engine.state.rows import Cells, StoredRow

MAX_CANDIDATES = 100
"""Number of added rows among which the new version of a removed row is sought."""


def pair_rows(
    removed: Iterable[StoredRow], added: Iterable[StoredRow], shape: Callable[[StoredRow], Hashable]
) -> Iterator[tuple[StoredRow | None, StoredRow | None]]:
    """Yield each removed row with the most similar added one of its shape, and then the rest.

    Rows of one shape must have the same columns. None stands for a missing partner.
    """
    added_by_shape = defaultdict(list)
    for row in added:
        added_by_shape[shape(row)].append(row)
    for old in removed:
        candidates = added_by_shape[shape(old)]
        new = max(candidates[:MAX_CANDIDATES], key=partial(_likeness, old.cells), default=None)
        if new is not None:
            candidates.remove(new)
        yield old, new
    for rows in added_by_shape.values():
        for row in rows:
            yield None, row


def _likeness(cells: Cells, other: StoredRow) -> list[bool]:
    """Return which cells are equal. The first ones count most, since ids usually come first."""
    return [other.cells[column] == text for column, text in cells.items()]
