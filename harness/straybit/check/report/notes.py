"""What a check cannot detect, and what it left out; pure."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.check.judge import FlipResult
from straybit.check.result import Result
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction

SHOWN = 5
"""Number of names in one line; the files have all."""


def notes(result: Result) -> Iterator[str]:
    """Yield one line for everything that limits the meaning of the results."""
    wires = {target.sent.wire for target in result.targets}
    sealed = {
        one.sent.wire for one in result.targets if one.sent.kind in about_wire(one.sent.wire).opaque
    }
    if sealed:
        how = " or ".join(sorted({about_wire(wire).readable for wire in sealed}))
        yield (
            "Flips in TLS connections only test TLS, which notices all of them. "
            f"To test what lies behind it, {how}."
        )
    if "turns" in wires:
        yield (
            "One protocol is unknown: bits are flipped at byte offsets, "
            "and error replies are not recognised."
        )
    if wires == {"http1"} and not result.command:
        yield (
            "Only HTTP was flipped. If your tests start a server that uses a database, "
            "add --straybit-through=VARIABLE to flip that traffic, too."
        )
    if not result.has_state and result.command:
        yield (
            "Incorrectly stored data goes unnoticed: "
            "use --state to compare what the command leaves behind."
        )
    elif not result.has_state:
        yield (
            "Incorrectly stored data is only noticed if a test reads it: "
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
    yield from _left_out(result)


def _left_out(result: Result) -> Iterator[str]:
    """Yield one line for each kind of flip, value or subject that is not counted."""
    invalid = sum(one.ending is FlipResult.INVALID for one in result.repetitions)
    if invalid:
        yield f"Flips that did not reach their receiver and are not counted: {invalid}."
    doubtful = sum(not one.confirmed for one in result.repetitions)
    if doubtful:
        yield (
            "Flips whose effect could not be reproduced, and which are not reported as findings: "
            f"{doubtful}."
        )
    untried = [
        f"{name} in {kind}{' (reply)' * (way is Direction.DOWN)}"
        for _, kind, way, name in result.untried()
    ]
    if untried:
        yield f"Never flipped, and not counted: {_abbreviate(tuple(untried))}."
    if result.not_reached:
        yield (
            "Not flipped, because they vary between runs or set up a connection: "
            f"{_abbreviate(result.not_reached)}."
        )
    for skipped in result.skipped[:SHOWN]:
        yield f"Skipped {skipped.subject}: {skipped.why}."
    if len(result.skipped) > SHOWN:
        yield f"Also skipped: {len(result.skipped) - SHOWN} more."


def _abbreviate(names: tuple[str, ...]) -> str:
    more = f" and {len(names) - SHOWN} more" if len(names) > SHOWN else ""
    return ", ".join(names[:SHOWN]) + more
