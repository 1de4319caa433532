"""Read the data for a check's reports from its journal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import msgspec

from straybit.apps.scan.report.coverage import Coverage, coverage_of, row_name
from straybit.apps.scan.report.entries import (
    DETAIL_OF,
    AnyEntry,
    FlipEntry,
    MessageEntry,
    NotesEntry,
    TlsEntry,
    UnconfirmedEntry,
    from_detail,
)
from straybit.apps.scan.report.findings import describe_flip, remedies, worst
from straybit.apps.scan.result import Repetition
from straybit.engine.capture.unread import Unread
from straybit.journal.file import JOURNAL, JournalError, read_journal
from straybit.journal.records import Detail, Error, JournalRecord, Table, Trial
from straybit.journal.result import RunResult, fold

NO_FLIP_DELIVERED = "no flip was delivered"

_COVERAGE_COLUMNS = (
    "message",
    "flips",
    "noticed by a check",
    "by luck",
    "returned",
    "stored",
    "hung",
    "pass",
)
_VALUE_COLUMNS = ("message", "value", "verdict", "flips", "noticed by")


@dataclass(frozen=True, kw_only=True)
class RecordedCheck:
    """A check as recorded in its journal. `run` is the content of result.json."""

    run: RunResult
    flips: tuple[FlipEntry, ...]
    messages: dict[int, MessageEntry]
    coverage: Coverage
    notes: tuple[str, ...]
    unread: tuple[Unread, ...] = ()
    ends_tls: bool = False

    @property
    def repetitions(self) -> list[Repetition]:
        """The result of each flip."""
        return [flip.repetition for flip in self.flips]

    @property
    def worst(self) -> tuple[Repetition, ...]:
        """The most severe findings, which are shown in summaries."""
        return worst(self.repetitions)

    @property
    def remedies(self) -> tuple[str, ...]:
        """Advice on the most severe findings."""
        return remedies(self.worst, ends_tls=self.ends_tls)

    def repeat_command(self, repetition: Repetition) -> str:
        """Return the command that repeats one of the delivered flips."""
        flip_id = next(flip.id for flip in self.flips if flip.repetition is repetition)
        return next(trial.replay for trial in self.run.trials if trial.id == flip_id)


def read_check(folder: Path) -> RecordedCheck:
    """Read the journal in `folder`. Raises OSError.

    If the journal is damaged or truncated, return the intact part. The result then has no verdict.
    """
    records, entries, damage = _read_until_error(folder / JOURNAL)
    trials = {record.id: record for record in records if isinstance(record, Trial)}
    flips: dict[str, FlipEntry] = {}
    messages: dict[int, MessageEntry] = {}
    notes: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()
    for entry in entries:
        match entry:
            case NotesEntry():
                notes, unread = entry.notes, entry.unread
            case MessageEntry():
                messages[entry.number] = entry
            case FlipEntry():
                # The run may have been killed after writing a flip's entry but before its trial.
                if entry.id in trials or not entry.repetition.evidence.delivered:
                    flips[entry.id] = entry
            case UnconfirmedEntry():
                repetition = msgspec.structs.replace(flips[entry.id].repetition, confirmed=False)
                flips[entry.id] = msgspec.structs.replace(flips[entry.id], repetition=repetition)
                why = describe_flip(repetition)
                trials[entry.id] = msgspec.structs.replace(trials[entry.id], why=why)

    coverage = coverage_of([flip.repetition for flip in flips.values()])
    other_records = [record for record in records if not isinstance(record, Trial)]
    if not coverage.total.flips and not _has_error(other_records):
        other_records.append(Error(what=NO_FLIP_DELIVERED))
    run = fold([*other_records, *trials.values(), *_tables(coverage, unread)], damage=damage)
    return RecordedCheck(
        run=run,
        flips=tuple(flips.values()),
        messages=messages,
        coverage=coverage,
        notes=notes,
        unread=unread,
        ends_tls=TlsEntry() in entries,
    )


def _read_until_error(path: Path) -> tuple[list[JournalRecord], list[AnyEntry], str]:
    """Return the common records, the check's own entries, and an error message, if any."""
    records: list[JournalRecord] = []
    entries: list[AnyEntry] = []
    try:
        for record in read_journal(path):
            if isinstance(record, Detail) and record.of == DETAIL_OF:
                entries.append(from_detail(record))
            else:
                records.append(record)
    except JournalError as error:
        return records, entries, str(error)
    except msgspec.ValidationError as error:
        advice = "read it with the straybit that wrote it"
        return records, entries, f"{path.name} has an unknown entry ({error}); {advice}"
    return records, entries, ""


def _has_error(records: Sequence[JournalRecord]) -> bool:
    return any(isinstance(record, Error) for record in records)


def _tables(coverage: Coverage, unread: Sequence[Unread]) -> Iterator[Table]:
    """Yield the tables of result.json."""
    message_rows = [(row.name, *row.counts) for row in (*coverage.rows, coverage.total)]
    yield Table(name="integrity coverage", columns=_COVERAGE_COLUMNS, rows=tuple(message_rows))
    value_rows = [
        (row_name(value.planned), value.name, value.verdict.value, value.flips, value.noticed_by)
        for value in coverage.values
    ]
    yield Table(name="values", columns=_VALUE_COLUMNS, rows=tuple(value_rows))
    if unread:
        unread_rows = tuple((part.link, part.reason, part.advice) for part in unread)
        yield Table(name="unread traffic", columns=("link", "reason", "advice"), rows=unread_rows)
