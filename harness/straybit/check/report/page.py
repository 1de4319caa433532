"""report.html of a check: the messages with their dangerous bits,
without scripts or network access; pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

import msgspec

from straybit.capture.candidates import Candidate
from straybit.capture.messages import CapturedMessage
from straybit.check.judge import ENDINGS, FlipResult
from straybit.check.report.coverage import Coverage, coverage_of, headline, row_name
from straybit.check.report.findings import is_finding, remedies, sentence, worst
from straybit.check.report.notes import notes
from straybit.check.result import Repetition, Result
from straybit.report.template import template
from straybit_faults.wire import FieldClass
from straybit_faults.wires.header_names import header_class

MESSAGE = 1_024
"""Number of bytes of a message that are shown."""

FINDINGS = 500
"""Number of findings that are listed; result.json has all."""


class Piece(msgspec.Struct, frozen=True):
    """Bytes that belong together, as text.

    `css` rates flips in them: empty for none, `good` or `bad`.
    """

    text: str
    css: str = ""
    title: str = ""


class _ShownMessage(msgspec.Struct, frozen=True):
    """One message of a kind."""

    name: str
    pieces: tuple[Piece, ...]
    cut: bool


def check_html(result: Result, *, command: str = "") -> str:
    """Return the page. The same result gives the same bytes."""
    coverage = coverage_of(result.repetitions)
    shown = worst(result.repetitions)
    return template("check.html.j2", "straybit.check.report").render(
        result=result,
        command=command,
        coverage=coverage,
        headline=headline(result, coverage),
        row_name=row_name,
        rows=(*coverage.rows, coverage.total),
        worst=shown,
        remedies=remedies(shown),
        findings=[one for one in result.repetitions if is_finding(one) and _is_certain(one, shown)][
            :FINDINGS
        ],
        messages=list(_messages(result, coverage)),
        notes=list(notes(result)),
        table=ENDINGS,
        sentence=sentence,
        repeat_command=result.repeat_command,
    )


def _is_certain(one: Repetition, shown: Sequence[Repetition]) -> bool:
    """Return whether the flip was repeated.

    If the test passed, only the worst flips are repeated.
    """
    return one.ending is not FlipResult.PASSED or one in shown


def _messages(result: Result, coverage: Coverage) -> Iterator[_ShownMessage]:
    """Yield the message of each kind in which most flips went unnoticed."""
    targets = {target.key: target for target in result.targets}
    for row in sorted(coverage.rows, key=lambda row: row.name):
        messages: dict[Candidate, list[Repetition]] = defaultdict(list)
        for one in row.repetitions:
            if one.shot.message_key in targets:
                messages[targets[one.shot.message_key]].append(one)
        if messages:
            target, flips = max(messages.items(), key=lambda found: sum(map(is_finding, found[1])))
            yield _ShownMessage(
                row.name, tuple(_pieces(target, flips)), len(target.sent.data) > MESSAGE
            )


def _pieces(target: Candidate, flips: Sequence[Repetition]) -> Iterator[Piece]:
    """Yield the message's bytes in pieces; each byte with a flip is a piece of its own."""
    data = _without_credentials(target.sent)[:MESSAGE]
    places: dict[int, list[Repetition]] = defaultdict(list)
    for one in flips:
        field = next(field for field in target.sent.fields if field.name == one.shot.field)
        byte, _ = msgspec.structs.replace(field, length=target.sent.size_of(field)).locate(
            one.shot.bit
        )
        places[field.at + byte].append(one)
    start = 0
    for place in sorted(place for place in places if place < len(data)):
        if place > start:
            yield Piece(_text(data[start:place]))
        bad = any(is_finding(one) for one in places[place])
        words = "; ".join(f"bit {one.shot.bit % 8}: {one.ending.value}" for one in places[place])
        yield Piece(
            _text(data[place : place + 1]),
            "bad" if bad else "good",
            f"{places[place][0].shot.field}: {words}",
        )
        start = place + 1
    if start < len(data):
        yield Piece(_text(data[start:]))


def _without_credentials(sent: CapturedMessage) -> bytes:
    """Return the message with `*` for each byte of headers such as Authorization."""
    data = bytearray(sent.data)
    for field in sent.fields:
        if (
            field.name.startswith("header.")
            and field.length
            and header_class(field.name) is not FieldClass.PAYLOAD
        ):
            data[field.at : field.at + field.length] = b"*" * field.length
    return bytes(data)


def _text(data: bytes) -> str:
    """Return ASCII characters unchanged, a line end as `␍␊`, and all other bytes as `·`."""
    return "".join(
        {13: "␍", 10: "␊"}.get(byte) or (chr(byte) if 32 <= byte < 127 else "·") for byte in data
    )
