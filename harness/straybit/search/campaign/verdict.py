"""The verdict of a campaign, from its map and an optional baseline map."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.journal.records import Expectation
from straybit.search.campaign.diff import newly_dangerous
from straybit.search.campaign.map import Map

MAX_INVALID_SHARE = 0.01
"""If a larger share of the trials is INVALID, there is no verdict."""
MAX_NAMED_FIELDS = 10


def expectations(bit_map: Map, baseline: Map | None) -> Iterator[Expectation]:
    """Yield what a campaign expects: no new dangerous bits, and no false alarms."""
    dangerous = len(newly_dangerous(baseline, bit_map))
    yield Expectation(
        text="no bit is dangerous" if baseline is None else "no bit has become dangerous",
        met=dangerous == 0,
        detail=f"{dangerous} of {bit_map.tried} bits that were tried",
    )
    false_alarms = bit_map.detected.control_detected
    yield Expectation(
        text="no false alarm",
        met=false_alarms == 0,
        detail=f"{false_alarms} in {bit_map.controls} control trials",
    )


def explain_no_all_clear(bit_map: Map, baseline: Map | None, untried_fields: Sequence[str]) -> str:
    """Return why the campaign cannot give an all-clear, or an empty string if it can."""
    invalid = bit_map.invalid + bit_map.controls_invalid
    done = bit_map.tried + bit_map.controls + invalid
    if done < bit_map.planned:
        return (
            f"{bit_map.planned - done} of {bit_map.planned} trials are missing, "
            f"and their bits may be dangerous: {_list_fields(untried_fields)}"
        )
    if invalid > MAX_INVALID_SHARE * done:
        return f"{invalid} of {done} trials have no verdict"
    if baseline is not None and not baseline.complete and newly_dangerous(None, bit_map):
        return (
            f"the baseline tried only {baseline.tried} of {baseline.bits} bits, "
            "and others are dangerous now"
        )
    return ""


def _list_fields(fields: Sequence[str]) -> str:
    names = ", ".join(fields[:MAX_NAMED_FIELDS])
    if len(fields) > MAX_NAMED_FIELDS:
        return f"{names} and {len(fields) - MAX_NAMED_FIELDS} more fields"
    return names
