"""The journal: one NDJSON line per event, flushed at once, with a running checksum.

A line is
`{"seq": N, "t": seconds since the run's start, "event": NAME, ..., "crc": "8 hex digits"}`.
Its `crc` is the CRC32C of the exact bytes of the line without that member,
continued from the previous line, so it covers every line up to this one.
This detects a flipped bit anywhere, a line that was removed, duplicated, moved or truncated,
and a journal without an end.

If the writer dies, everything written until then can be read,
and the journal is reported as incomplete.
"""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

import google_crc32c
import msgspec

from straybit.disk import naming_errors, replace_file
from straybit.journal.records import (
    EVENTS,
    READERS,
    SCHEMA,
    Campaign,
    Detail,
    JournalRecord,
    Phase,
    RunEnded,
    RunStarted,
    SubRun,
)
from straybit.quoting import gate

JOURNAL = "journal.ndjson"
"""The name of the journal in the folder of a run."""

NO_END = "the journal has no run-ended, so the run did not finish"
"""The end of the message about a journal that is intact as far as it goes."""

_EVENT_NAMES = {record: name for name, record in EVENTS.items()}
_TAIL_LENGTH = len(b',"crc":"00000000"}\n')


class JournalError(ValueError):
    """A journal cannot give a verdict.

    The message says which line is wrong, why, and what to do.
    """


class JournalDamaged(JournalError):
    """A journal was changed after it was written, or is incomplete."""


class JournalRefused(JournalError):
    """A journal is complete but has another schema."""


class Journal(AbstractContextManager["Journal"]):
    """Appends records to a new file. Thread-safe.

    `start` is when the run started on `clock`, a monotonic clock in seconds; None means now.
    Raises FileExistsError if the file exists: a journal is never overwritten.
    """

    def __init__(
        self, path: Path, *, start: float | None = None, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._clock = clock
        self.start = clock() if start is None else start
        self._lock = threading.Lock()
        self._seq = 0
        self._crc = 0
        self._path = path
        self._size = 0
        self._last_start = 0, 0
        """The size of the file and the checksum before its last line."""
        self._write_error: OSError | None = None
        with naming_errors(path):
            self._file = path.open("xb", buffering=0)

    def now(self) -> float:
        """Return the seconds since the start of the run."""
        return self._clock() - self.start

    def write(self, record: JournalRecord) -> None:
        """Append one line, with secrets masked, and hand it to the kernel before returning.

        Raises OSError, and ValueError if the journal is closed
        or the record is unreadable (a wrong type, a NaN).
        """
        event = _encode_event(record)
        with self._lock:
            line, crc = _format_line(event, seq=self._seq, time_s=self.now(), crc=self._crc)
            self._append(line)
            self._last_start = self._size - len(line), self._crc
            self._seq += 1
            self._crc = crc

    def amend(self, record: JournalRecord) -> None:
        """Insert a record before the `RunEnded` of a closed journal. Raises OSError.

        The file is replaced as a whole, so it is complete at every moment.
        """
        size, crc = self._last_start
        content = self._path.read_bytes()[:size]
        for seq, one in enumerate([record, RunEnded()], self._seq - 1):
            line, crc = _format_line(_encode_event(one), seq=seq, time_s=self.now(), crc=crc)
            content += line
        replace_file(self._path, content)

    def _append(self, line: bytes) -> None:
        """Write a line whole or not at all.

        After one failure, every write fails: a journal that lacks a record must not look complete.
        """
        if self._write_error is not None:
            raise self._write_error
        try:
            with naming_errors(self._path):
                written = 0
                while written < len(line):
                    written += self._file.write(line[written:])
        except OSError as error:
            self._write_error = error
            with suppress(OSError):
                self._file.truncate(self._size)
            raise
        self._size += len(line)

    def is_in_place(self) -> bool:
        """Return whether the journal's path still names this open file."""
        try:
            return os.path.samestat(self._path.stat(), os.fstat(self._file.fileno()))
        except FileNotFoundError:
            return False

    @contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """Record when the block began and ended, as a part of the run."""
        began = self.now()
        try:
            yield
        finally:
            self.write(Phase(name=name, at_s=round(began, 3), until_s=round(self.now(), 3)))

    def close(self) -> None:
        """Close the file; closing twice is fine.

        If no `RunEnded` was written, readers report the journal as damaged.
        """
        with self._lock:
            self._file.close()

    def __exit__(self, *_: object) -> None:
        self.close()


def _encode_event(record: JournalRecord) -> bytes:
    """Return the members of a record's line from `event` on, with secrets masked."""
    event = b'"event":"%s"' % _EVENT_NAMES[type(record)].encode()
    members = _encode(_mask(record))[1:-1]
    return b",".join(filter(None, [event, members]))


def _format_line(event: bytes, *, seq: int, time_s: float, crc: int) -> tuple[bytes, int]:
    """Return a line and its checksum, which continues `crc`."""
    body = b'{"seq":%d,"t":%.6f,%s}' % (seq, max(time_s, 0.0), event)
    crc = google_crc32c.extend(crc, body)
    return body[:-1] + b',"crc":"%08x"}\n' % crc, crc


def _mask(record: JournalRecord) -> JournalRecord:
    """Mask secrets, except in `Campaign` and `SubRun` records.

    Those contain no text from other programs, and must be read back unchanged.
    """
    if isinstance(record, Campaign | SubRun):
        return record
    return gate.mask_data(record)


def encode_json(record: msgspec.Struct) -> bytes:
    """Encode a record as JSON. Text that is not valid Unicode is escaped."""
    try:
        return msgspec.json.encode(record)
    except UnicodeEncodeError:
        return msgspec.json.encode(_escape_surrogates(msgspec.to_builtins(record)))


def _encode(record: JournalRecord) -> bytes:
    """Encode a record as JSON, and check that it can be read back."""
    encoded = encode_json(record)
    try:
        READERS[_EVENT_NAMES[type(record)]].decode(encoded)
    except msgspec.ValidationError as error:
        raise ValueError(
            f"a {type(record).__name__} that could not be read back: {error}"
        ) from None
    return encoded


def _escape_surrogates(value: object) -> object:
    match value:
        case str():
            return value.encode("utf-8", "backslashreplace").decode()
        case dict():
            return {
                _escape_surrogates(key): _escape_surrogates(item) for key, item in value.items()
            }
        case list() | tuple():
            return [_escape_surrogates(item) for item in value]
    return value


class _AnyLine(msgspec.Struct):
    event: str


class _FirstLine(msgspec.Struct):
    schema: int


_ANY_LINE = msgspec.json.Decoder(_AnyLine)
_FIRST_LINE = msgspec.json.Decoder(_FirstLine)


def read_journal(path: Path) -> Iterator[JournalRecord]:
    """Yield the records of a journal, in order, without keeping them.

    Raises JournalDamaged with the number of the first invalid line.
    Raises JournalRefused for an unsupported schema, and OSError if the file cannot be read.
    """
    try:
        with path.open("rb") as lines:
            yield from _records(lines)
    except JournalDamaged as damaged:
        raise JournalDamaged(f"{path.name} is damaged, {damaged}") from None
    except JournalRefused as refused:
        raise JournalRefused(f"{path.name} is refused, {refused}") from None


def intact_records(path: Path) -> Iterator[JournalRecord]:
    """Yield the records of a journal, up to the first damage.

    Raises JournalRefused for another schema.
    """
    with suppress(JournalDamaged):
        yield from read_journal(path)


def details_in(folder: Path, command: str) -> Iterator[dict[str, Any]]:
    """Yield the data of a command's `Detail` records, oldest first."""
    with suppress(JournalRefused):  # `load_result` reports this error
        for record in intact_records(folder / JOURNAL):
            if isinstance(record, Detail) and record.of == command:
                yield record.data


def _records(lines: Iterable[bytes]) -> Iterator[JournalRecord]:
    number = crc = 0
    ended = False
    for number, line in enumerate(lines, 1):
        crc = google_crc32c.extend(crc, line[:-_TAIL_LENGTH] + b"}")
        if not line.endswith(b',"crc":"%08x"}\n' % crc):
            raise JournalDamaged(f"line {number}: {_describe_damage(line)}")
        record = _decode(line, number)
        if ended:
            raise JournalDamaged(f"line {number}: it comes after the run's end")
        ended = isinstance(record, RunEnded)
        yield record
    if not ended:
        raise JournalDamaged(f"line {number + 1}: missing; {NO_END}")


def _describe_damage(line: bytes) -> str:
    if not line.endswith(b"\n"):
        return "it is cut short; the writer died or the file was damaged"
    return "its crc is wrong, so it was changed, or lines were removed, doubled or moved"


def _decode(line: bytes, number: int) -> JournalRecord:
    try:
        event = _ANY_LINE.decode(line).event
        if number == 1:
            _check_schema(line, event)
        if event not in EVENTS:
            raise JournalRefused(
                f"line {number}: unknown event {event!r}; read it with the straybit that wrote it"
            )
        return READERS[event].decode(line)
    except msgspec.MsgspecError as error:
        raise JournalDamaged(f"line {number}: not the event it says it is ({error})") from None


def _check_schema(line: bytes, event: str) -> None:
    if EVENTS.get(event) is not RunStarted:
        raise JournalDamaged(f"line 1: it is {event!r}, where run-started belongs")
    schema = _FIRST_LINE.decode(line).schema
    if schema != SCHEMA:
        raise JournalRefused(
            f"schema {schema}, and this straybit reads {SCHEMA}; "
            "read it with the straybit that wrote it"
        )
