"""Which rows of a long result are recorded; pure.

A *result* is a series of consecutive rows in one direction of a connection,
which all have the same kind and identity. Its rows are numbered from 0.
The first rows are all recorded, and then a quarter as many each time that their number doubles.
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

WIDE_ROW_BYTES = 4_096
"""A result whose first row has this size gets a smaller sample. psql sends COPY in 8 KiB pieces."""

FIRST_WIDE_ROWS = 32


def stride_at(row: int, first_row_bytes: int = 0) -> int:
    """Return the distance between recorded rows around this one. It is a power of two."""
    first_rows = FIRST_ROWS if first_row_bytes < WIDE_ROW_BYTES else FIRST_WIDE_ROWS
    if row < first_rows:
        return 1
    return 2 << (row // first_rows).bit_length()


def rows_to_omit(row: int, first_row_bytes: int = 0) -> int:
    """Return how many rows are left out from this one on; 0 if it is recorded."""
    return -row % stride_at(row, first_row_bytes)
