"""The worst findings of a check in plain words, and what would help; pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from straybit.check.judge import Ending
from straybit.check.plan import Shot, ValueKey
from straybit.check.result import Repetition
from straybit.check.session import CheckSession
from straybit_faults.about import COUNT
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction, FieldClass

MOST_REPEATED = 10
"""Maximum number of findings that are repeated for the summary."""

SHOWN = 3
"""Number of findings in the summary; the page has all."""

LENGTH = 5
"""Best length of an example value, in characters: 19.99 says more than 0, or than a whole text."""

_SEVERITY = {Ending.STORED: 0, Ending.RETURNED: 1, Ending.HUNG: 3, Ending.PASSED: 4}
"""Lower is worse."""
_UNSEEN = 2
"""Severity of a wrong number that no test checks: a customer may be charged that amount."""
_MILD = {"key": 5, COUNT: 6}
"""Severity of values that rarely do harm: a wrong key usually finds nothing, and few programs read a count."""


def is_finding(one: Repetition) -> bool:
    """Return whether a wrong value was delivered and nothing noticed it."""
    is_void = not one.confirmed or one.shot.control or one.evidence.is_harmless
    if one.change is None or is_void or one.ending not in _SEVERITY:
        return False
    return one.ending is not Ending.PASSED or (one.change.cls is FieldClass.PAYLOAD and not one.evidence.is_unread)


def worst(repetitions: Iterable[Repetition], count: int = SHOWN) -> tuple[Repetition, ...]:
    """Return the worst findings, each in another value; readable values come first."""
    found: dict[ValueKey, Repetition] = {}
    for one in sorted(filter(is_finding, repetitions), key=_rank):
        found.setdefault(one.shot.value_key, one)
    return tuple(found.values())[:count]


def confirm(session: CheckSession) -> None:
    """Repeat the worst findings whose test passed, and ran only once, until three are certain."""
    certain: set[Shot] = set()
    for _ in range(MOST_REPEATED):
        doubtful = (one for one in worst(session.repetitions) if one.ending is Ending.PASSED)
        one = next((one for one in doubtful if one.shot not in certain and one.shot.test in session.recordings), None)
        if one is None:
            return
        certain.add(one.shot)
        if session.repeat(one.shot).ending is not Ending.PASSED:
            place = session.repetitions.index(one)
            session.repetitions[place] = msgspec.structs.replace(one, confirmed=False)


def sentence(one: Repetition) -> str:
    """Return what happened: `GET order:7 returned 39.99 instead of 19.99, and test_invoice passed`."""
    assert one.change is not None
    verb = "returned" if one.shot.direction is Direction.DOWN else "was sent with"
    name = one.shot.test.rpartition("::")[2]
    change = one.change
    what = "" if change.cls is FieldClass.PAYLOAD else f"{one.shot.field} "  # such as a length
    wrong = f"{change.about} {verb} {what}{_quote(change.after)} instead of {_quote(change.before)}"
    match one.ending:
        case Ending.HUNG:
            return f"{wrong}, and {name} hung"
        case Ending.RETURNED:
            failure = one.evidence.failure
            assert failure is not None
            return f"{wrong}, and {name if failure.silent else f'only {name} noticed:'} {failure.what}"
        case Ending.STORED:
            return f"{wrong}, {name} passed, and {one.differences[0].partition(' is ')[0]} was stored incorrectly"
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
    is_header = one.shot.field.startswith(("header.", "reason"))  # such as a date or a server's name
    is_unseen = numeric and not is_header and one.ending is Ending.PASSED
    severity = _MILD.get(one.shot.value, _UNSEEN if is_unseen else _SEVERITY[one.ending])
    return (severity, is_header, not numeric, not readable, abs(len(one.change.before) - LENGTH), str(one.shot))


def _number(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None
