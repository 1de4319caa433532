"""Advice: where a checksum would close the holes of a route, and which reset a test needs.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.hops import LOGGED_BUT_USED, OPEN, Hop, HopVerdict
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.route.requests import (
    is_lasting_write,
)
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST


def advise(hops: Sequence[Hop]) -> list[str]:
    """Return a sentence for each stretch of open hops. Hops are numbered from 1."""
    numbered = [
        (number, hop)
        for number, hop in enumerate(hops, 1)
        if hop.verdict not in (HopVerdict.HARMLESS, HopVerdict.UNSEEN)
    ]
    sentences: list[str] = []
    stretches = groupby(numbered, lambda entry: _sort_of_hole(entry[1]))
    for sort, entries in stretches:
        numbers, stretch = zip(*entries, strict=True)
        closes = f"That closes {_describe_numbers(numbers)}."
        if sort == LOGGED_BUT_USED:
            sentences.append(f"Reject the data instead of only logging its damage. {closes}")
        elif sort:
            later = hops[numbers[-1] :]
            sentences.append(f"{_describe_checksum(stretch, later)} {closes}")
    return sentences


def _describe_checksum(stretch: Sequence[Hop], later: Sequence[Hop]) -> str:
    """Say where to compute and to verify a checksum that covers these hops."""
    receivers = [hop.receiver for hop in stretch]
    first = stretch[0].sender
    last = TEST if TEST in receivers else _verifier_after(stretch[-1], later)
    stored_in = {service for hop in stretch for service in hop.stored_in}
    stores = [service for service in dict.fromkeys(receivers) if service in stored_in]

    places = [f"in {' and '.join(stores)} before it is stored"] if stores else []
    if last not in stores:
        places.append("there again" if first == last and not stores else f"in {_name(last)}")
    return (
        f"Compute a checksum in {_name(first)}, keep it with the value, "
        f"and verify it {', and '.join(places)}."
    )


def _verifier_after(hop: Hop, later: Sequence[Hop]) -> str:
    """Return the receiver of a hop, or its consumer if it only holds the value, as a queue does."""
    if not later or hop.receiver in hop.stored_in:
        return hop.receiver
    onward = later[0]
    is_fetched = onward.sender == onward.callee == hop.receiver and onward.receiver != hop.sender
    return onward.receiver if is_fetched and onward.verdict is HopVerdict.NOTICED else hop.receiver


def _sort_of_hole(hop: Hop) -> str:
    if hop.verdict not in OPEN:
        return ""
    return LOGGED_BUT_USED if hop.reason == LOGGED_BUT_USED else "unchecked"


def _name(service: str) -> str:
    return "the client" if service == TEST else service


def _describe_numbers(numbers: Sequence[int]) -> str:
    if len(numbers) == 1:
        return f"hop {numbers[0]}"
    if len(numbers) > 2 and numbers[-1] - numbers[0] == len(numbers) - 1:
        return f"hops {numbers[0]} to {numbers[-1]}"
    return f"hops {', '.join(map(str, numbers[:-1]))} and {numbers[-1]}"


def describe_breakdown(
    place: Place, route: Sequence[Place], failure: str, baseline: Baseline
) -> str:
    """Say why the test keeps failing after a flip in `place`, and what would help."""
    what = (
        f"The test has failed ever since a flip from {place.sender} to {place.receiver}: "
        f"{gate.quote(failure).rstrip('.')}."
    )
    if baseline.is_reset:
        return f"{what} The `reset` does not remove the damage."
    new_data = "let the test use new data in each run"
    if baseline.hosts_application:
        return f"{what} Let the command reset its data first, or {new_data}."
    reset = next(_resets(route), f"{place.receiver}=COMMAND")
    return f'{what} Add a reset, such as --reset "{reset}", or {new_data}.'


def _resets(route: Sequence[Place]) -> Iterator[str]:
    for place in route:
        template = place.sent.protocol.reset_command
        if template and is_lasting_write(place.sent):
            command = template.replace("{}", gate.quote(place.sent.operation.resource))
            yield f"{place.receiver}={command}"
