"""From the attempts in one place to its row of the map; pure."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum

import msgspec

from straybit.search.checksum_map.follow_up import close_up_command, pytest_source
from straybit.search.checksum_map.model import Attempt, Content, Ending, Objection
from straybit.search.checksum_map.notebook import Notebook, PlaceNotes
from straybit.search.checksum_map.places import MessagePlace, name_of, where_is
from straybit.targets.compose.evidence.check_advice import main_phrase

MIN_FLIPS = 3
"""How many flips must get the same rejection."""


class PlaceVerdict(StrEnum):
    """The result for one place, the worst first."""

    UNPROTECTED = "unprotected"
    NO_CHECK_SEEN = "no check seen"
    NOT_TRIED = "not tried"
    PROTECTED = "protected"


class PlaceRow(msgspec.Struct, frozen=True, kw_only=True):
    """One row of the map. `is_open` means that it rules out an all-clear, without a finding."""

    name: str
    roles: tuple[str, ...]
    medium: str
    where: str
    what: str
    verdict: PlaceVerdict
    why: str
    is_open: bool = False
    test: str = ""
    close_up: str = ""


def may_be_protected(judged: Sequence[Attempt]) -> bool:
    """Return whether all flips so far have had the same rejection, and did no harm."""
    if any(attempt.proof or attempt.trouble for attempt in judged):
        return False
    return not judged or _common_rejection(judged) is not None


def has_enough_flips(notes: PlaceNotes) -> bool:
    """Return whether a rejection is no coincidence. Unless it names a check, one round may be."""
    judged = notes.judged
    if len(judged) < MIN_FLIPS or (rejection := _common_rejection(judged)) is None:
        return False
    rounds = [one for one in notes.rounds if any(attempt in judged for attempt in one)]
    return rejection.names_check or len(rounds) > 1


def _common_rejection(judged: Sequence[Attempt]) -> Objection | None:
    kinds = [{rejection.kind for rejection in attempt.rejections} for attempt in judged]
    common = [one for one in judged[0].rejections if all(one.kind in others for others in kinds)]
    return max(common, key=lambda rejection: rejection.names_check, default=None)


def make_row(notes: PlaceNotes, notebook: Notebook, *, file: str, why_stopped: str) -> PlaceRow:
    """Return the row of a place. `why_stopped` explains a place that is not finished."""
    place = notes.place
    finding = next((attempt for attempt in notes.judged if attempt.proof), None)
    trouble = _describe_trouble(notes)
    if finding is not None:
        verdict, why = PlaceVerdict.UNPROTECTED, finding.proof
        if others := [attempt for attempt in notes.judged if attempt.proof not in ("", why)]:
            why += f"; also after a flip in {_spots_of(others)}"
    elif trouble:
        verdict, why = PlaceVerdict.NO_CHECK_SEEN, trouble
    elif notes.judged:
        verdict, why = _judge_rejections(notes, notebook, why_stopped)
    else:
        verdict, why = PlaceVerdict.NOT_TRIED, _why_no_more(notes, notebook, why_stopped)
    roles = notebook.outline.roles
    return PlaceRow(
        name=name_of(place),
        roles=place.roles,
        medium=place.medium,
        where=where_is(place),
        what=place.what,
        verdict=verdict,
        why=why,
        is_open=finding is None and (bool(trouble) or not notes.is_finished),
        test="" if finding is None else pytest_source(finding, roles),
        close_up=close_up_command(notes, roles, file),
    )


def _describe_trouble(notes: PlaceNotes) -> str:
    """Return the harm that its flips did, or of which no later flip has cleared them."""
    by_spot: dict[str, str] = {}
    for attempt in notes.attempts:
        if attempt.trouble and attempt.ending is Ending.JUDGED:
            return f"no wrong value was found, but {attempt.trouble}"
        if attempt.trouble:
            by_spot[attempt.shot.spot] = f"{attempt.trouble}; but {attempt.why}"
        elif attempt.ending is not Ending.MISSED:
            by_spot.pop(attempt.shot.spot, None)
    return next(iter(by_spot.values()), "")


def _judge_rejections(
    notes: PlaceNotes, notebook: Notebook, why_stopped: str
) -> tuple[PlaceVerdict, str]:
    judged = notes.judged
    rejection = _common_rejection(judged)
    if rejection is None:
        return PlaceVerdict.NO_CHECK_SEEN, _describe_unrejected(judged)

    rejected = f'{len(judged)} of {len(judged)} rejected: "{main_phrase(rejection.text)}"'
    if not has_enough_flips(notes) or not notes.is_finished:
        why = _why_no_more(notes, notebook, why_stopped)
        return PlaceVerdict.NOT_TRIED, f"{rejected}; that is too few, and {why}"
    fields = {attempt.shot.spot for attempt in judged if attempt.shot.content is Content.FIELD}
    has_arbitrary = any(attempt.shot.content is Content.ARBITRARY for attempt in judged)
    if not (rejection.names_check or has_arbitrary or len(fields) > 1):
        doubt = "a parser or a rule may do that. If it is a checksum, add it to `checks`"
        return PlaceVerdict.NO_CHECK_SEEN, f"{rejected}; {doubt}"
    if isinstance(notes.place, MessagePlace) and notes.place.is_unknown:
        rejected += f"; the flips were in {_spots_of(judged)}"
    if notes.rot is not None and (unserved := len(notes.attempts) - len(judged)):
        rejected += f"; {unserved} more had no effect"
    return PlaceVerdict.PROTECTED, rejected


def _describe_unrejected(judged: Sequence[Attempt]) -> str:
    if any(attempt.is_unreadable and not attempt.rejections for attempt in judged):
        return "the data can no longer be read, but no log line names the damage"
    if unrejected := [attempt for attempt in judged if not attempt.rejections]:
        return f"no rejection and no wrong value after a flip in {_spots_of(unrejected)}"
    return f"flips in {_spots_of(judged)} had no rejection in common"


def _spots_of(attempts: Sequence[Attempt]) -> str:
    return ", ".join(dict.fromkeys(attempt.shot.spot for attempt in attempts))


def _why_no_more(notes: PlaceNotes, notebook: Notebook, why_stopped: str) -> str:
    if notes.why_skipped:
        return notes.why_skipped
    if not notes.is_finished:
        return why_stopped
    if reasons := [attempt.why for attempt in notes.attempts if attempt.why]:
        return reasons[-1]
    if notes.sightings.keys() <= notebook.harmful_events.keys():
        return "it only came with an event that does harm without any flip"
    if notebook.outline.enclosed.issuperset(notes.place.roles):
        return "straybit sees no data in it"
    return "straybit sees no data in it, and flips other bytes only on internal networks"
