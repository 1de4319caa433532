"""Which rows of a long result are recorded; pure.

A *result* is a series of consecutive rows in one direction of a connection,
which all have the same kind and identity. Its rows are numbered from 0.
The first rows are all recorded, and then 64 each time that their number doubles.
So every run records the same rows, and a million rows cost as much as a thousand.
"""

from __future__ import annotations

ROW_KINDS = {
    "postgres": frozenset({"copy_data", "data_row"}),
    "mysql": frozenset({"row", "binary_row"}),
}
"""The kinds of messages that are rows, by wire. A row never reports an error."""

FIRST_ROWS = 256
"""Number of rows at the start of a result that are all recorded."""

_KEPT_BITS = 7


def stride_at(row: int) -> int:
    """Return the distance between recorded rows around this one. It is a power of two."""
    if row < FIRST_ROWS:
        return 1
    return 1 << (row.bit_length() - _KEPT_BITS)


def rows_to_omit(row: int) -> int:
    """Return how many rows are left out from this one on; 0 if it is recorded."""
    return -row % stride_at(row)
