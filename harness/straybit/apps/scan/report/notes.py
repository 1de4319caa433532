"""Notes on the blind spots of a check, and on what it skipped.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.result import CheckResult
from straybit.engine.capture.candidates import ValueKey
from straybit.engine.capture.link_names import display_name
from straybit.engine.capture.logins import UNKNOWN
from straybit.engine.capture.unread import Unread
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction

MAX_NAMES_PER_NOTE = 5


def notes(result: CheckResult) -> Iterator[str]:
    """Yield one line for everything that limits the meaning of the results."""
    yield from _about_protocols(result)
    yield from _about_state(result)
    yield from _about_flips(result)
    yield from _about_left_out(result)


def notes_before_flips(result: CheckResult) -> Iterator[str]:
    """Yield the notes that are known after the baseline runs."""
    yield from _about_protocols(result)
    yield from _about_state(result)
    yield from _about_left_out(result)


def describe_unread(unread: Unread) -> str:
    """Return a sentence that names a link, why it was not read, and what helps."""
    advice = f" To read it, {unread.advice}." if unread.advice else ""
    return f"Not read on {display_name(unread.link)}: {unread.reason}.{advice}"


def _about_protocols(result: CheckResult) -> Iterator[str]:
    messages = [target.sent for target in result.targets]
    wires = {message.wire for message in messages}
    if any(message.kind in about_wire(message.wire).opaque for message in messages):
        yield "Flips in TLS connections test TLS itself, not the values that it carries."
    if UNKNOWN in wires:
        yield (
            "One protocol is unknown: bits are flipped at byte offsets, "
            "and error replies are not recognised."
        )
    is_only_http = bool(wires) and all("http" in about_wire(wire).schemes for wire in wires)
    if is_only_http and not (result.command or result.unread):
        yield (
            "Only HTTP was flipped. If your tests start a server that uses a database, "
            "add --straybit-through=VARIABLE to flip that traffic, too."
        )


def _about_state(result: CheckResult) -> Iterator[str]:
    if not result.has_state and result.command:
        yield (
            "Incorrectly stored data is not detected: "
            "use --state to compare what the command leaves behind."
        )
    elif not result.has_state:
        yield (
            "Incorrectly stored data is only detected if a test reads it: "
            "use --straybit-state or the fixture straybit_state to compare what tests leave behind."
        )
    if result.left_nothing:
        yield (
            f"Nothing to compare was left behind by {_abbreviate(result.left_nothing)}: "
            "it is empty, differs in each run, "
            "or is still in a transaction that the driver does not show."
        )
    if result.ignored:
        yield (
            f"Not compared, because it differs even without a flip: {_abbreviate(result.ignored)}."
        )


def _about_flips(result: CheckResult) -> Iterator[str]:
    undelivered = sum(flip.ending is FlipResult.INVALID for flip in result.repetitions)
    if undelivered:
        yield f"Flips that did not reach their receiver and are not counted: {undelivered}."
    unconfirmed = sum(not flip.confirmed for flip in result.repetitions)
    if unconfirmed:
        yield (
            "Flips whose effect could not be reproduced, and which are not reported as findings: "
            f"{unconfirmed}."
        )
    unjudged = [_describe_value(value) for value in result.unjudged()]
    if unjudged:
        yield (
            "Flipped, but not counted, because they differ between runs "
            f"and no effect could be traced: {_abbreviate(unjudged)}."
        )
    untried = [_describe_value(value) for value in result.untried()]
    if untried:
        yield f"Never flipped, and not counted: {_abbreviate(untried)}."


def _about_left_out(result: CheckResult) -> Iterator[str]:
    if result.not_reached:
        yield (
            "Not flipped, because they vary between runs or set up a connection: "
            f"{_abbreviate(result.not_reached)}."
        )
    for skipped in result.skipped[:MAX_NAMES_PER_NOTE]:
        yield f"Skipped {skipped.subject}: {skipped.why}."
    if len(result.skipped) > MAX_NAMES_PER_NOTE:
        yield f"Also skipped: {len(result.skipped) - MAX_NAMES_PER_NOTE} more."


def _describe_value(value: ValueKey) -> str:
    _, message, direction, name = value
    if direction is Direction.DOWN:
        message += " (reply)"
    return f"{name} in {message}"


def _abbreviate(names: Sequence[str]) -> str:
    listed = ", ".join(names[:MAX_NAMES_PER_NOTE])
    if len(names) > MAX_NAMES_PER_NOTE:
        listed += f" and {len(names) - MAX_NAMES_PER_NOTE} more"
    return listed
