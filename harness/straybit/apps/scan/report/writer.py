"""Write the journal of a check while it runs, so that an aborted run keeps its results."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.apps.scan.judge import FlipResult, outcome_of
from straybit.apps.scan.report.entries import (
    CheckEntry,
    FlipEntry,
    MessageEntry,
    NotesEntry,
    TlsEntry,
    UnconfirmedEntry,
    to_detail,
)
from straybit.apps.scan.report.excerpts import (
    CONTEXT_BYTES,
    distance_to_secret,
    excerpt_of,
    offset_of,
    split_at_line_ends,
)
from straybit.apps.scan.report.findings import describe_flip
from straybit.apps.scan.report.notes import notes, notes_before_flips
from straybit.apps.scan.result import CheckResult, Repetition
from straybit.engine.capture.messages import CapturedMessage
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.records import (
    Error,
    Expectation,
    Interrupted,
    LogLine,
    RunEnded,
    RunStarted,
    Trial,
)
from straybit.quoting.patterns import MASK, is_secret_name

RECEIPT_CONTEXT_BYTES = 32
"""A receipt quotes up to this many bytes around the flip."""


class CheckJournal:
    """The journal of one check, in a folder that has no journal yet.

    Call `start_flips` after the baseline runs, `add` after each flip, and always `close`.
    `began` is the start of the check on the monotonic clock. All methods raise OSError.
    """

    def __init__(
        self,
        folder: Path,
        started: RunStarted,
        *,
        began: float | None = None,
        ends_tls: bool = False,
    ) -> None:
        self._journal = Journal(folder / JOURNAL, start=began)
        self._result = CheckResult(seed=started.seed, targets=(), repetitions=())
        self._messages: dict[tuple[str, ...], CapturedMessage] = {}
        self._excerpts: dict[tuple[str, ...], tuple[int, dict[int, int]]] = {}
        """The number and the positions of each excerpt that was written."""
        self._written: list[Repetition] = []
        self._journal.write(started)
        self._write_entry(NotesEntry())  # tells `straybit report` that this is a check
        if ends_tls:
            self._write_entry(TlsEntry())

    def start_flips(self, result: CheckResult) -> None:
        """Record what the baseline runs found."""
        self._use(result)
        self._write_entry(NotesEntry(tuple(notes_before_flips(result)), result.unread))

    def add(self, repetition: Repetition) -> None:
        """Record a finished flip."""
        flip_id = _flip_id(len(self._written))
        flip = repetition.planned
        message = self._messages.get(flip.message_key)
        offset = None if message is None else offset_of(flip, message)
        message_number = None
        position = None
        secret_distance = CONTEXT_BYTES
        if message is not None and offset is not None:
            message_number, positions = self._write_excerpt(flip.message_key, message)
            position = positions.get(offset)
            secret_distance = distance_to_secret(message, offset)
        is_masked = repetition.change is not None and repetition.change.before == MASK
        if is_masked or is_secret_name(flip.value):
            secret_distance = 0

        shown = _without_secrets(repetition, secret_distance)
        self._write_entry(FlipEntry(flip_id, _for_pages(shown), message_number, position))
        if repetition.ending is FlipResult.INVALID:
            self._log(flip.test, "not delivered", flip=str(flip.flip))
        else:
            self._journal.write(self._trial(flip_id, shown))
        self._written.append(repetition)

    def close(
        self,
        result: CheckResult,
        expectations: Sequence[Expectation] = (),
        trouble: str = "",
        *,
        is_interrupted: bool = False,
    ) -> None:
        """Record the rest of `result`, and end the journal. `trouble` is why it has no verdict."""
        with self._journal:
            self._use(result)
            for index, earlier in enumerate(self._written):
                if earlier.confirmed and not result.repetitions[index].confirmed:
                    self._write_entry(UnconfirmedEntry(_flip_id(index)))
            for repetition in result.repetitions[len(self._written) :]:
                self.add(repetition)
            for skipped in result.skipped:
                self._log(skipped.subject, "skipped", why=skipped.why)
            if result.repetitions:
                self._write_entry(NotesEntry(tuple(notes(result)), result.unread))
            elif result.unread:
                self._write_entry(NotesEntry(tuple(notes_before_flips(result)), result.unread))
            for expectation in expectations:
                self._journal.write(expectation)
            if trouble:
                self._journal.write(Error(what=trouble))
            if is_interrupted:
                self._journal.write(Interrupted())
            self._journal.write(RunEnded())

    def _use(self, result: CheckResult) -> None:
        self._result = result
        self._messages = {target.key: target.sent for target in result.targets}

    def _write_entry(self, entry: CheckEntry) -> None:
        self._journal.write(to_detail(entry))

    def _log(self, subject: str, what: str, **fields: str) -> None:
        self._journal.write(LogLine(at_s=0.0, service=subject, what=what, fields=fields))

    def _write_excerpt(
        self, key: tuple[str, ...], message: CapturedMessage
    ) -> tuple[int, dict[int, int]]:
        """Record a message at its first flip. Return its number and the positions of its bytes."""
        if key not in self._excerpts:
            number = len(self._excerpts)
            excerpt = excerpt_of(message)
            parts = split_at_line_ends(excerpt.text)
            self._write_entry(MessageEntry(number, parts, excerpt.is_cut))
            self._excerpts[key] = (number, excerpt.positions)
        return self._excerpts[key]

    def _trial(self, flip_id: str, repetition: Repetition) -> Trial:
        evidence = repetition.evidence
        receipt = repetition.receipt
        if receipt is not None:
            receipt = receipt.relative_to(self._journal.start)
        outcome = outcome_of(evidence)
        return Trial(
            id=flip_id,
            outcome=outcome,
            expected=outcome,  # findings fail a check only through the limits that the user sets
            title=repetition.planned.test,
            why=describe_flip(repetition),
            flips=(str(repetition.planned.flip),),
            at_s=None if receipt is None else receipt.sent,
            receipts=() if receipt is None else (receipt,),
            detected_by=evidence.noticed_by,
            by_luck=repetition.ending is FlipResult.NOTICED and not evidence.by_check,
            replay=self._result.repeat_command(repetition.planned),
        )


def _flip_id(index: int) -> str:
    return f"f{index + 1}"


def _without_secrets(repetition: Repetition, secret_distance: int) -> Repetition:
    """Mask the details that would reveal a secret `secret_distance` bytes from the flip.

    The gate cannot do this alone: a changed value and a receipt do not say what the value is for.
    """
    change = repetition.change
    receipt = repetition.receipt
    if change is not None and secret_distance == 0:
        change = msgspec.structs.replace(change, before=MASK, after=MASK)
    if receipt is not None and secret_distance <= RECEIPT_CONTEXT_BYTES:
        receipt = msgspec.structs.replace(receipt, context="")
    if receipt is not None and secret_distance == 0:
        receipt = msgspec.structs.replace(
            receipt, before=None, after=None, bytes=(), was="", became=""
        )
    return msgspec.structs.replace(repetition, change=change, receipt=receipt)


def _for_pages(repetition: Repetition) -> Repetition:
    """Leave out the receipt and the stored data. Pages name only the first place that differs."""
    places = tuple(text.partition(" is ")[0] for text in repetition.differences[:1])
    return msgspec.structs.replace(repetition, receipt=None, differences=places)
