"""Record batches, in the format that Kafka has had since 0.11.

A batch begins with its first offset, its length, its leader's epoch and its format.
Then comes a CRC-32C, which covers only what follows it.
"""

from __future__ import annotations

from collections.abc import Iterator

import google_crc32c

from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.header_names import header_class
from straybit_faults.wires.kafka.cursor import KafkaCursor

RECORDS = "kafka-records"
"""Follows the name of a compression in the encoding of a field."""

_FORMAT = 2
_LENGTH_AT, _LENGTH_END, _CRC_AT, _CRC_END, _RECORDS_AT = 8, 12, 17, 21, 61
_CODECS = {1: "gzip", 2: "snappy", 3: "lz4", 4: "zstd"}
_CODEC_MASK = 0x07
_CONTROL_FLAG = 0x20


class BatchReader:
    """Adds the fields of batches to a cursor. They are numbered throughout their message."""

    def __init__(self, cursor: KafkaCursor) -> None:
        self._cursor = cursor
        self._batches = 0
        self._records = 0

    def read_until(self, stop: int) -> Iterator[None]:
        """Read the batches of a partition, and yield before the application's records in each."""
        cursor = self._cursor
        while cursor.at + _LENGTH_END <= stop:
            end = _end_of_batch(cursor.data, cursor.at)
            if end > stop:  # a broker may cut off the last batch, which clients then ignore
                break
            attributes = self._read_head(end)
            if cursor.at < end and not attributes & _CONTROL_FLAG:
                yield
                self._read_records(attributes & _CODEC_MASK, end)
            cursor.take(end - cursor.at)
        cursor.take(stop - cursor.at)

    def _read_head(self, end: int) -> int:
        """Read a batch up to its records, and return its attributes."""
        cursor = self._cursor
        start = cursor.at
        self._batches += 1
        cursor.number(f"offset{self._batches}", 8, FieldClass.ADDRESS)
        cursor.take(8)  # length, epoch
        if cursor.integer(1) != _FORMAT or end < start + _RECORDS_AT:
            raise ValueError("records in an unknown format")
        cursor.number(f"crc{self._batches}", 4, FieldClass.CHECKSUM)
        attributes = cursor.integer(2)
        cursor.take(start + _RECORDS_AT - cursor.at)
        return attributes

    def _read_records(self, codec: int, end: int) -> None:
        cursor = self._cursor
        if codec in _CODECS:
            name = f"compressed{self._batches}"
            encoding = f"{_CODECS[codec]} {RECORDS}"
            cursor.fields.append(Field(name, cursor.at, end - cursor.at, encoding=encoding))
            return
        if codec:
            raise ValueError("records with an unknown compression")
        while cursor.at < end:
            self._records += 1
            read_record(cursor, end, str(self._records))


def read_record(cursor: KafkaCursor, stop: int, number: str = "") -> None:
    """Add the key, the value and the headers of a record that ends before the offset `stop`."""
    size = cursor.zigzag()
    end = cursor.at + size
    if end > stop:
        raise ValueError("a record that extends beyond its batch")
    cursor.take(1)  # attributes
    cursor.zigzag()  # time
    cursor.zigzag()  # offset
    _read_bytes(cursor, end, f"key{number}", FieldClass.PAYLOAD)
    _read_bytes(cursor, end, f"value{number}", FieldClass.PAYLOAD)
    for _ in range(cursor.zigzag()):
        name = cursor.take(cursor.zigzag()).decode(errors="backslashreplace")
        _read_bytes(cursor, end, f"headers{number}.{name}", header_class(name))
    cursor.take(end - cursor.at)


def _read_bytes(cursor: KafkaCursor, stop: int, name: str, cls: FieldClass) -> None:
    length = cursor.zigzag()
    if cursor.at + length > stop:
        raise ValueError("a field that extends beyond its record")
    if length > 0:
        cursor.fields.append(Field(name, cursor.at, length, cls))
        cursor.take(length)


def reseal_batch(message: bytearray, crc: Field) -> None:
    """Recompute the CRC of a batch."""
    start = crc.at - _CRC_AT
    covered = message[start + _CRC_END : _end_of_batch(message, start)]
    message[crc.at : start + _CRC_END] = google_crc32c.value(bytes(covered)).to_bytes(4)


def _end_of_batch(data: bytes | bytearray, start: int) -> int:
    return start + _LENGTH_END + int.from_bytes(data[start + _LENGTH_AT : start + _LENGTH_END])
