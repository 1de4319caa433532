"""`replica-compare`: checks whether holders have the same bytes of the same version."""

from __future__ import annotations

from collections.abc import Iterable

from straybit_nodes.storage.record import Record, crc


def contents(record: Record) -> tuple[int, int, str]:
    """Return the values that must be equal on all holders of a version."""
    return record.crc, record.size, record.etag


def describe_conflict(record: Record, answers: Iterable[tuple[str, Record | None]]) -> str:
    """Return how holders of the same version differ, or "" if they do not."""
    for node, other in answers:
        if other is not None and other.stamp == record.stamp and contents(other) != contents(record):
            here, there = (f"CRC32C {r.crc:08x}, {r.size} bytes" for r in (record, other))
            return f"{node} has {there} of the version that is {here} elsewhere"
    return ""


def describe_mismatch(record: Record, data: bytes) -> str:
    """Return how the data differs from its record, or "" if it does not."""
    found = crc(data)
    if record.deleted or (found, len(data)) == (record.crc, record.size):
        return ""
    return f"the data has CRC32C {found:08x} and {len(data)} bytes, its record says {record.crc:08x} and {record.size}"
