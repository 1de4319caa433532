"""Kafka's batches of records, and their CRC. No I/O."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence

import google_crc32c
from kafka.errors import CorruptRecordError
from kafka.record import MemoryRecords, MemoryRecordsBuilder

from straybit.chaos.workload.connections.broker import ChecksumError, LogPage, Message, Position

PARTITION = 0
"""The only partition of each topic."""
_FORMAT = 2


def build_batch(values: Sequence[bytes]) -> bytes:
    """Return one batch without compression."""
    builder = MemoryRecordsBuilder(_FORMAT, compression_type=0, batch_size=sys.maxsize)
    for value in values:
        builder.append(timestamp=None, key=None, value=value)
    builder.close()
    return bytes(builder.buffer())


def parse_page(data: bytes, *, start: int, end: int) -> LogPage:
    """Return the messages from the offset `start` on. `end` is the high watermark.

    A page stops before a damaged batch. Raises ChecksumError if it begins with one.
    """
    messages = []
    next_offset = start
    try:
        for offset, value in _read_records(data):
            if offset >= start:
                messages.append(Message(value, Position(PARTITION, offset)))
                next_offset = offset + 1
    except CorruptRecordError:
        if not messages:
            raise ChecksumError(f"the batch at offset {start} fails its CRC check") from None
    if not messages and start < end:
        raise OSError(f"its log ends at offset {end}, but it returns no message from {start} on")
    return LogPage(messages, is_last=next_offset >= end)


def _read_records(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The library computes a CRC in Python, which is too slow for a whole log."""
    position = 0
    for batch in MemoryRecords(data):
        if batch.magic != _FORMAT:
            raise CorruptRecordError
        covered = data[position + batch.ATTRIBUTES_OFFSET : position + batch.size_in_bytes]
        if google_crc32c.value(covered) != batch.crc:
            raise CorruptRecordError
        position += batch.size_in_bytes
        for record in batch:
            yield record.offset, record.value or b""
