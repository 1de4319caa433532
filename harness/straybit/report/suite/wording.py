"""Name faults, checks and budgets in a few words."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.journal.records import Trial
from straybit.report.facts import seconds
from straybit_faults.flip import Aim, DataAim, FieldAim, Flip, FlipIdError, OffsetAim, ToxicAim
from straybit_faults.wire import Direction

MAX_NAMED_SERVICES = 2

_CORRUPTING_TOXICS = {"bitflip": "bit flip", "setbyte": "changed byte"}


def describe_faults(flip_ids: Sequence[str], host_faults: Sequence[str] = ()) -> str:
    """Return a phrase such as `changed byte in body, lb-2 → 5 nodes`."""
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
        phrases.append(f"{change}, {senders} → {receivers}")
    return "; ".join([*phrases, *host_faults])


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
