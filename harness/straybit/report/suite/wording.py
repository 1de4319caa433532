"""Name faults, checks and budgets in a few words."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Sequence

from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.journal.records import Trial
from straybit.quoting.phrases import join_phrases
from straybit.report.facts import seconds
from straybit_faults.flip import Aim, DataAim, FieldAim, Flip, FlipIdError, OffsetAim, ToxicAim
from straybit_faults.wire import Direction

MAX_NAMED_SERVICES = 2
MAX_NAMED_FAULTS = 3

_NOUNS = {
    "Kill": "kill",
    "Restart": "restart",
    "Pause": "pause",
    "PowerLoss": "power failure",
    "DownAndUp": "replacement",
}
"""The kinds of fault that have a period for each node, and are named together."""
_CORRUPTING_TOXICS = {"bitflip": "bit flip", "setbyte": "changed byte"}


def describe_faults(flip_ids: Sequence[str], host_faults: Sequence[str] = ()) -> str:
    """Return a phrase such as `changed byte in body, lb-2 → 5 nodes`."""
    return "; ".join([*_describe_flips(flip_ids, "{}, {} → {}".format), *host_faults])


def name_faults(history: TrialHistory) -> str:
    """Return the faults as part of a sentence, such as `the kill of db`; empty without any."""
    phrases = _describe_flips(history.flips, _name_flip)
    periods = [period for period in history.periods if period.name not in history.flips]
    for period in periods:
        if not period.is_race and (noun := _NOUNS.get(period.kind)):
            alike = [other for other in periods if other.kind == period.kind]
            nodes = name_services(node for other in alike for node in other.services)
            phrases.append(
                f"the {noun} of {nodes}{' (one at a time)' if _took_turns(alike) else ''}"
            )
        else:
            phrases.append(period.description or period.name)
    phrases = list(dict.fromkeys(phrases or history.host_faults))
    if len(phrases) > MAX_NAMED_FAULTS:
        phrases[1:] = [f"{len(phrases) - 1} other faults"]
    return join_phrases(phrases)


def _took_turns(periods: Sequence[FaultPeriod]) -> bool:
    """Return whether these hit different nodes, and never two at once."""
    pairs = itertools.pairwise(periods)
    are_apart = all(one.ended is not None and one.ended < later.began for one, later in pairs)
    return are_apart and len({period.services for period in periods}) > 1


def in_stores(stores: Iterable[str]) -> str:
    """Return ` in a and b`, to follow some harm. It is empty without stores."""
    names = join_phrases(list(dict.fromkeys(stores)))
    return f" in {names}" if names else ""


def _name_flip(change: str, senders: str, receivers: str) -> str:
    way = (
        f"between two nodes of {senders}"
        if senders == receivers
        else f"from {senders} to {receivers}"
    )
    return f"the {change} {way}"


def _describe_flips(flip_ids: Sequence[str], phrase: Callable[[str, str, str], str]) -> list[str]:
    phrases = []
    alike: dict[str, list[Flip]] = {}
    for flip_id in flip_ids:
        try:
            flip = Flip.parse(flip_id)
        except FlipIdError:  # masked, or written by another version
            phrases.append(flip_id)
            continue
        change = "control without a change" if flip.control else _describe_aim(flip.aim)
        alike.setdefault(change, []).append(flip)
    for change, flips in alike.items():
        senders = name_services(map(_sender_of, flips))
        receivers = name_services(flip.receiver for flip in flips)
        phrases.append(phrase(change, senders, receivers))
    return phrases


def _sender_of(flip: Flip) -> str:
    return flip.link.caller if flip.direction is Direction.UP else flip.link.callee


def _describe_aim(aim: Aim) -> str:
    match aim:
        case FieldAim(kind=kind, field=field):
            return f"bit flip in {kind} {field}"
        case OffsetAim(offset=offset):
            return f"bit flip in byte {offset}"
        case DataAim(kind=kind, fault=fault):
            return f"{fault} of {kind}"
        case ToxicAim(toxic=toxic, attributes=pairs):
            attributes = dict(pairs)
            change = _CORRUPTING_TOXICS.get(toxic, toxic)
            place = attributes.get("field") or attributes.get("text")
            if attributes.get("write"):
                place = "a write"
            return f"{change} in {place}" if place else change


def name_services(names: Iterable[str]) -> str:
    """Return the names of a few services, or the number of many."""
    distinct = list(dict.fromkeys(names))
    if len(distinct) > MAX_NAMED_SERVICES:
        return f"{len(distinct)} nodes"
    return " and ".join(distinct)


def name_checks(trial: Trial) -> str:
    """Return the checks that detected a trial's flips, with their algorithms; empty if none did."""
    names = []
    for check in trial.detected_by:
        algorithms = {found.algorithm for found in trial.detections if found.by == check} - {""}
        names.append(f"{check} ({', '.join(sorted(algorithms))})" if algorithms else check)
    return ", ".join(names) + (", by luck" if trial.by_luck else "")


def describe_defences(defended: str) -> str:
    """Return a target's description of its defences, which may be a bare list, as a phrase."""
    return defended if not defended or "defence" in defended else f"only {defended} on"


def describe_budget(budget_s: float, pace: float) -> str:
    """Return a budget, and in slow motion how it came about: `20 s = 5 s x 4`."""
    if pace == 1:
        return seconds(budget_s)
    return f"{seconds(budget_s)} = {seconds(budget_s / pace)} \N{MULTIPLICATION SIGN} {pace:g}"
