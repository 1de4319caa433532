"""report.html of a check: the findings, and the messages with their dangerous bits.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

import msgspec

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.coverage import COLUMN_NAMES, headline, row_name
from straybit.apps.scan.report.entries import FlipEntry, MessageEntry
from straybit.apps.scan.report.excerpts import split_at_line_ends
from straybit.apps.scan.report.findings import is_finding, sentence, worst
from straybit.apps.scan.report.legend import RESULT_LEGEND, result_words
from straybit.apps.scan.report.notes import describe_unread
from straybit.apps.scan.report.reader import RecordedCheck
from straybit.apps.scan.result import Repetition
from straybit.report.template import template

MAX_FINDINGS = 500
"""Number of findings that are listed; result.json has all."""


class _Piece(msgspec.Struct, frozen=True):
    """A part of a message. `css` is `good` or `bad` for a flipped byte, and empty otherwise."""

    text: str
    css: str = ""
    title: str = ""


class _ShownMessage(msgspec.Struct, frozen=True):
    """The example of one kind of message."""

    name: str
    pieces: tuple[_Piece, ...]
    is_cut: bool


def check_html(check: RecordedCheck) -> str:
    """Return the page. The same journal gives the same bytes."""
    coverage = check.coverage
    confirmed = _confirmed_findings(check)
    return template("check.html.j2", "straybit.apps.scan.report").render(
        run=check.run,
        coverage=coverage,
        headline=headline(check.repetitions, coverage),
        row_name=row_name,
        columns=COLUMN_NAMES,
        rows=(*coverage.rows, coverage.total),
        worst=check.worst,
        remedies=check.remedies,
        findings=confirmed[:MAX_FINDINGS],
        seen_once=_of_other_values(check, confirmed),
        messages=list(_example_messages(check)),
        notes=check.notes,
        unread=[describe_unread(unread) for unread in check.unread],
        legend=RESULT_LEGEND,
        sentence=sentence,
        repeat_command=check.repeat_command,
    )


def _confirmed_findings(check: RecordedCheck) -> list[Repetition]:
    """Return the confirmed findings. Of those whose test passed, only the worst were repeated."""
    repeated = check.worst
    return [
        finding
        for finding in filter(is_finding, check.repetitions)
        if finding.ending is not FlipResult.PASSED or finding in repeated
    ]


def _of_other_values(check: RecordedCheck, shown: Sequence[Repetition]) -> Sequence[Repetition]:
    """Return one finding for each value that has none in `shown`."""
    shown_values = {finding.planned.value_key for finding in shown}
    others = (flip for flip in check.repetitions if flip.planned.value_key not in shown_values)
    return worst(others, MAX_FINDINGS)


def _example_messages(check: RecordedCheck) -> Iterator[_ShownMessage]:
    """Yield the message of each kind in which most flips went unnoticed."""
    delivered = [flip for flip in check.flips if flip.repetition.evidence.delivered]
    several_links = len({flip.repetition.planned.link for flip in delivered}) > 1
    by_row: dict[str, dict[int, list[FlipEntry]]] = defaultdict(dict)
    for flip in delivered:
        if flip.message is not None:
            name = row_name(flip.repetition.planned, several_links=several_links)
            by_row[name].setdefault(flip.message, []).append(flip)

    for name, by_message in sorted(by_row.items()):
        number, flips = max(by_message.items(), key=lambda item: _count_findings(item[1]))
        message = check.messages[number]
        yield _ShownMessage(name, tuple(_pieces(message, flips)), message.is_cut)


def _count_findings(flips: Sequence[FlipEntry]) -> int:
    return sum(is_finding(flip.repetition) for flip in flips)


def _pieces(message: MessageEntry, flips: Sequence[FlipEntry]) -> Iterator[_Piece]:
    """Yield the message in pieces. Each flipped byte is a piece of its own."""
    text = "".join(message.parts)
    by_position: dict[int, list[Repetition]] = defaultdict(list)
    for flip in flips:
        if flip.position is not None and flip.position < len(text):
            by_position[flip.position].append(flip.repetition)

    start = 0
    for position, repetitions in sorted(by_position.items()):
        yield from map(_Piece, split_at_line_ends(text[start:position]))
        yield _flipped_piece(text[position], repetitions)
        start = position + 1
    yield from map(_Piece, split_at_line_ends(text[start:]))


def _flipped_piece(character: str, repetitions: Sequence[Repetition]) -> _Piece:
    css = "bad" if any(map(is_finding, repetitions)) else "good"
    results = []
    for repetition in repetitions:
        flip = repetition.planned
        place = f"bit {flip.bit % 8}" if flip.by_path is None else f"a bit of {flip.value}"
        results.append(f"{place}: {result_words(repetition)}")
    field = repetitions[0].planned.field
    return _Piece(character, css, f"{field}: {'; '.join(results)}")
