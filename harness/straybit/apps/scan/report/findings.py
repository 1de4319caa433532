"""The worst findings of a check in plain words, and what would help.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.result import Repetition
from straybit.engine.capture.candidates import ValueKey
from straybit_faults.about import COUNT
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction, FieldClass

MAX_SUMMARY_FINDINGS = 3
"""Number of findings in the summary; the page has all."""

BEST_EXAMPLE_LENGTH = 5
"""Preferred length of an example value, in characters: 19.99 is clearer than 0 or a long text."""

_SEVERITY = {FlipResult.STORED: 0, FlipResult.RETURNED: 1, FlipResult.HUNG: 3, FlipResult.PASSED: 4}
"""Lower is worse."""

_UNCHECKED_NUMBER_SEVERITY = 2
"""For a wrong number that no test checks: a customer may be charged that amount."""

_SEVERITY_BY_VALUE = {"key": 5, COUNT: 6}
"""These rarely do harm: a wrong key usually finds nothing, and few programs read a count."""

_BOILERPLATE_NAMES = frozenset({"LIMIT", "OFFSET", "set_config"})
"""Values that drivers and frameworks add to an application's statements, as Django's LIMIT 21."""

_UNNAMED_COLUMNS = frozenset({"?column?", "1", "a", "one"})
"""The column of `SELECT 1` in PostgreSQL, MySQL, Django and Rails."""


def is_boilerplate(repetition: Repetition) -> bool:
    """Return whether a flip hit a constant of a driver or a framework, not application data."""
    flip = repetition.planned
    if flip.value in _BOILERPLATE_NAMES:
        return True
    is_one = repetition.change is not None and repetition.change.before == "1"
    if not (is_one and flip.kind.upper().startswith("SELECT")):
        return False
    # Pools probe a connection with SELECT 1, and ORMs look for a row with SELECT 1 FROM.
    return " FROM " not in flip.kind.upper() or flip.value in _UNNAMED_COLUMNS


def is_finding(repetition: Repetition) -> bool:
    """Return whether a wrong value was delivered and nothing noticed it."""
    if repetition.change is None or repetition.ending not in _SEVERITY:
        return False
    if not repetition.confirmed or repetition.planned.control or repetition.evidence.is_harmless:
        return False
    if repetition.evidence.is_inconclusive:
        return False
    if repetition.ending is FlipResult.PASSED:
        return repetition.change.cls is FieldClass.PAYLOAD and not repetition.evidence.is_unread
    return True


def worst(
    repetitions: Iterable[Repetition], count: int = MAX_SUMMARY_FINDINGS
) -> tuple[Repetition, ...]:
    """Return the worst findings, at most one per value; readable values come first."""
    by_value: dict[ValueKey, Repetition] = {}
    for finding in sorted(filter(is_finding, repetitions), key=_rank):
        by_value.setdefault(finding.planned.value_key, finding)
    return tuple(by_value.values())[:count]


def describe_flip(repetition: Repetition) -> str:
    """Return a finding as a sentence. For any other flip, return what noticed it, or its result."""
    if is_finding(repetition):
        return sentence(repetition)
    return ", ".join(repetition.evidence.noticed_by) or repetition.ending.value


def sentence(finding: Repetition) -> str:
    """Return a sentence such as `GET order:7 returned 39.99 instead of 19.99, and test passed`."""
    change = _describe_change(finding)
    subject = finding.planned.test.rpartition("::")[2]
    match finding.ending:
        case FlipResult.HUNG:
            return f"{change}, and {subject} hung"
        case FlipResult.RETURNED:
            failure = finding.evidence.failure
            assert failure is not None
            if failure.silent:
                return f"{change}, and {subject} {failure.what}"
            return f"{change}, and only {subject} noticed: {failure.what}"
        case FlipResult.STORED:
            place = finding.differences[0].partition(" is ")[0]
            return f"{change}, {subject} passed, and {place} was stored incorrectly"
    return f"{change}, and {subject} passed"


def remedies(findings: Sequence[Repetition], *, ends_tls: bool = False) -> tuple[str, ...]:
    """Return advice on the checks that would have caught these findings."""
    return tuple(dict.fromkeys(_remedy(finding, ends_tls) for finding in findings))


def _remedy(finding: Repetition, ends_tls: bool) -> str:
    if finding.evidence.is_unread:
        return "read the value back in a test, so that its checksum is verified"
    if ends_tls:  # the advice of most wires is to use TLS
        return "keep a checksum with each value and verify it; a value is open where TLS ends"
    flip = finding.planned
    return about_wire(flip.wire).remedy_for(flip.message)


def _describe_change(finding: Repetition) -> str:
    change = finding.change
    assert change is not None
    verb = "returned" if finding.planned.direction is Direction.DOWN else "was sent with"
    if change.cls is not FieldClass.PAYLOAD:
        verb += f" {finding.planned.field}"  # such as a length
    text = f"{change.about} {verb} {_readable(change.after)} instead of {_readable(change.before)}"
    if change.refused_by:
        text += f" (a flip that {change.refused_by} refuses)"
    return text


def _readable(value: str) -> str:
    """Return the value, in quotes if it would look like punctuation."""
    if not value:
        return "nothing"
    return value if any(map(str.isalnum, value)) else repr(value)


def _rank(finding: Repetition) -> tuple[object, ...]:
    """Return a sort key that puts the worst finding first, and among equals the clearest."""
    change = finding.change
    assert change is not None
    is_numeric = _is_number(change.before) and _is_number(change.after)
    is_readable = (change.before + change.after).isascii() and "\\" not in change.after
    is_header = finding.planned.field.startswith(("header.", "reason"))  # such as a date

    if finding.planned.value in _SEVERITY_BY_VALUE:
        severity = _SEVERITY_BY_VALUE[finding.planned.value]
    elif is_numeric and not is_header and finding.ending is FlipResult.PASSED:
        severity = _UNCHECKED_NUMBER_SEVERITY
    else:
        severity = _SEVERITY[finding.ending]
    awkwardness = abs(len(change.before) - BEST_EXAMPLE_LENGTH)
    clarity = (is_header, not is_numeric, not is_readable, awkwardness)
    return (is_boilerplate(finding), severity, *clarity, str(finding.planned))


def _is_number(text: str) -> bool:
    try:
        float(text)
    except ValueError:
        return False
    return True
