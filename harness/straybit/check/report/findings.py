"""The worst findings of a check in plain words, and what would help; pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.capture.candidates import ValueKey
from straybit.check.judge import FlipResult
from straybit.check.result import Repetition
from straybit_faults.about import COUNT
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction, FieldClass

SHOWN = 3
"""Number of findings in the summary; the page has all."""

LENGTH = 5
"""Best length of an example value, in characters: 19.99 says more than 0, or than a whole text."""

_SEVERITY = {FlipResult.STORED: 0, FlipResult.RETURNED: 1, FlipResult.HUNG: 3, FlipResult.PASSED: 4}
"""Lower is worse."""
_UNSEEN = 2
"""Severity of a wrong number that no test checks: a customer may be charged that amount."""
_MILD = {"key": 5, COUNT: 6}
"""Severity of values that rarely do harm:
a wrong key usually finds nothing, and few programs read a count.
"""


def is_finding(one: Repetition) -> bool:
    """Return whether a wrong value was delivered and nothing noticed it."""
    is_void = not one.confirmed or one.shot.control or one.evidence.is_harmless
    if one.change is None or is_void or one.ending not in _SEVERITY:
        return False
    return one.ending is not FlipResult.PASSED or (
        one.change.cls is FieldClass.PAYLOAD and not one.evidence.is_unread
    )


def worst(repetitions: Iterable[Repetition], count: int = SHOWN) -> tuple[Repetition, ...]:
    """Return the worst findings, each in another value; readable values come first."""
    found: dict[ValueKey, Repetition] = {}
    for one in sorted(filter(is_finding, repetitions), key=_rank):
        found.setdefault(one.shot.value_key, one)
    return tuple(found.values())[:count]


def sentence(one: Repetition) -> str:
    """Return what happened:
    `GET order:7 returned 39.99 instead of 19.99, and test_invoice passed`.
    """
    assert one.change is not None
    verb = "returned" if one.shot.direction is Direction.DOWN else "was sent with"
    name = one.shot.test.rpartition("::")[2]
    change = one.change
    what = "" if change.cls is FieldClass.PAYLOAD else f"{one.shot.field} "  # such as a length
    wrong = f"{change.about} {verb} {what}{_quote(change.after)} instead of {_quote(change.before)}"
    match one.ending:
        case FlipResult.HUNG:
            return f"{wrong}, and {name} hung"
        case FlipResult.RETURNED:
            failure = one.evidence.failure
            assert failure is not None
            return (
                f"{wrong}, and {name if failure.silent else f'only {name} noticed:'} {failure.what}"
            )
        case FlipResult.STORED:
            return (
                f"{wrong}, {name} passed, and {one.differences[0].partition(' is ')[0]} was stored "
                "incorrectly"
            )
    return f"{wrong}, and {name} passed"


def _quote(value: str) -> str:
    """Return the value, in quotes if it would look like punctuation."""
    return value if any(map(str.isalnum, value)) else repr(value) if value else "nothing"


def remedies(repetitions: Sequence[Repetition]) -> tuple[str, ...]:
    """Return what would have caught these findings."""
    return tuple(dict.fromkeys(about_wire(one.shot.wire).remedy for one in repetitions))


def _rank(one: Repetition) -> tuple[object, ...]:
    assert one.change is not None
    before, after = _number(one.change.before), _number(one.change.after)
    numeric = before is not None and after is not None
    readable = (one.change.before + one.change.after).isascii() and "\\" not in one.change.after
    is_header = one.shot.field.startswith(
        ("header.", "reason")
    )  # such as a date or a server's name
    is_unseen = numeric and not is_header and one.ending is FlipResult.PASSED
    severity = _MILD.get(one.shot.value, _UNSEEN if is_unseen else _SEVERITY[one.ending])
    return (
        severity,
        is_header,
        not numeric,
        not readable,
        abs(len(one.change.before) - LENGTH),
        str(one.shot),
    )


def _number(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None
