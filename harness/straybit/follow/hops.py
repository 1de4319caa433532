"""Hops of a value, and what becomes of damage on each: the answer of `straybit follow`; pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from enum import StrEnum

import msgspec

from straybit.follow.route import Kind
from straybit.targets.compose.traffic import link_ends


class HopVerdict(StrEnum):
    """What becomes of a flipped bit that leaves a plausible value."""

    UNNOTICED = "unnoticed"
    TEST = "test"
    NOTICED = "noticed"
    HARMLESS = "harmless"
    UNSEEN = "unseen"


OPEN = (HopVerdict.UNNOTICED, HopVerdict.TEST)
"""Verdicts on damage that no service notices, so that it would reach users."""

_LABELS = {
    HopVerdict.NOTICED: "protected",
    HopVerdict.HARMLESS: "harmless",
    HopVerdict.UNSEEN: "without a verdict",
}
"""What the headline calls the other verdicts."""

PROOF = 2
"""Number of flips that prove a hole."""


class Hit(msgspec.Struct, frozen=True):
    """One flip: what the value became, which service noticed, and what that service said."""

    now: str
    verdict: HopVerdict
    by: str = ""
    words: str = ""


class Hop(msgspec.Struct, frozen=True, kw_only=True):
    """One hop of a value, from `sender` to `receiver`, over a connection from `caller` to `callee`.

    `value` is the right value, and `became` what a flip made of it.
    `flips` is the number of delivered flips, of which `noticed` were noticed.
    `spelling` says how the value is written in the message.
    """

    caller: str
    callee: str
    sender: str
    receiver: str
    message: str
    value: str
    became: str = ""
    verdict: HopVerdict
    flips: int = 0
    noticed: int = 0
    noticed_by: str = ""
    spelling: str = "text"


class Route(msgspec.Struct, frozen=True):
    """The hops of a value, in the order in which it takes them."""

    value: str
    hops: tuple[Hop, ...]


def lost_protection(before: Route, now: Route) -> list[Hop]:
    """Return the hops of `before` on which damage was noticed, and is not known to be noticed now.

    If a message has another name now, all new messages between the same services stand for it.
    """
    known = {(hop.sender, hop.receiver, hop.message) for hop in before.hops}
    lost = []
    for hop in (hop for hop in before.hops if hop.verdict is HopVerdict.NOTICED):
        between = [
            one for one in now.hops if (one.sender, one.receiver) == (hop.sender, hop.receiver)
        ]
        same = [one for one in between if one.message == hop.message]
        renamed = [one for one in between if (one.sender, one.receiver, one.message) not in known]
        if {one.verdict for one in same or renamed} != {HopVerdict.NOTICED}:
            lost.append(hop)
    return lost


def hop_of(
    kind: Kind, value: str, spelling: str = "", *, hits: Sequence[Hit] = (), unseen: str = ""
) -> Hop:
    """Return the hop that a kind of message makes, judged by its flips.

    `unseen` says why there are none.
    """
    link, direction, _, message = kind
    counts = Counter(hit.verdict for hit in hits)
    found = weigh_flips(counts)
    example = next((hit for hit in hits if hit.verdict is found), None)
    caller, callee = link_ends(link)
    sender, receiver = (caller, callee) if direction == "up" else (callee, caller)
    words = f"{example.by}: {example.words}" if example is not None and example.by else ""
    if found is HopVerdict.UNSEEN and hits:
        told = ", ".join(f"{count} {verdict}" for verdict, count in counts.items())
        words = hits[0].words if counts.keys() == {found} else f"the flips prove nothing ({told})"
    return Hop(
        caller=caller,
        callee=callee,
        sender=sender,
        receiver=receiver,
        message=message,
        value=str(value),  # the name of an upload
        became="" if example is None else example.now,
        verdict=found,
        flips=counts.total() - counts[HopVerdict.UNSEEN],
        noticed=counts[HopVerdict.NOTICED],
        noticed_by=unseen or words,
        spelling=spelling,
    )


def weigh_flips(counts: Counter[HopVerdict]) -> HopVerdict:
    """Return what the flips of one value showed together.

    Each verdict needs `PROOF` flips.
    One unnoticed flip does not prove a hole, but it rules out protection.
    """
    missed = counts[HopVerdict.UNNOTICED] + counts[HopVerdict.TEST]
    if missed >= PROOF:
        return HopVerdict.UNNOTICED if counts[HopVerdict.UNNOTICED] else HopVerdict.TEST
    most = max(HopVerdict.HARMLESS, HopVerdict.NOTICED, key=lambda verdict: counts[verdict])
    return most if counts[most] >= PROOF and not missed else HopVerdict.UNSEEN


def headline(way: Route) -> str:
    """Return the answer in one sentence."""
    value = way.value
    seen = [hop for hop in way.hops if hop.verdict is not HopVerdict.UNSEEN]
    open_ = [hop for hop in seen if hop.verdict in OPEN]
    if not seen:
        return (
            f"No verdict on the way of {value}: "
            f"{'; '.join(dict.fromkeys(hop.noticed_by for hop in way.hops))}."
        )
    count = "its only hop" if len(seen) == 1 else f"all {len(seen)} hops"
    counts = Counter(hop.verdict for hop in way.hops)
    if counts.keys() == {HopVerdict.NOTICED}:
        return f"{value} is protected on {count}."
    if not open_:
        told = ", ".join(
            f"{counts[verdict]} {name}" for verdict, name in _LABELS.items() if counts[verdict]
        )
        return f"No hole was found on the hops of {value}: {told}."
    where = count if len(open_) == len(seen) else f"{len(open_)} of its {len(seen)} hops"
    if len(seen) < len(way.hops):
        where += " that can be seen,"
    if all(hop.verdict is HopVerdict.TEST for hop in open_):
        return (
            f"Only the test noticed when {value} changed on {where.rstrip(',')}. "
            "In production, nobody would."
        )
    return f"{value} could change on {where} without anybody noticing."


def format_way(way: Route) -> Iterator[str]:
    """Yield the report for a terminal."""
    yield headline(way)
    yield ""
    hops = way.hops
    sender = max((len(hop.sender) for hop in hops), default=0)
    receiver = max((len(hop.receiver) for hop in hops), default=0)
    message = max((len(label_of(hop)) for hop in hops), default=0)
    for number, hop in enumerate(hops, 1):
        ends = f"{hop.sender:<{sender}} -> {hop.receiver:<{receiver}}"
        yield f"{number:>3}  {ends}  {label_of(hop):<{message}}  {words_for(hop)}"


def label_of(hop: Hop) -> str:
    """Return the message, and how the value is written in it unless that is plain text."""
    text = hop.message if len(hop.message) <= 40 else f"{hop.message[:37]}..."
    return text if hop.spelling in ("text", "") else f"{text} ({hop.spelling})"


def words_for(hop: Hop) -> str:
    """Return what became of the damage, in words."""
    by, _, said = hop.noticed_by.partition(": ")
    match hop.verdict:
        case HopVerdict.UNNOTICED:
            return f"nobody noticed {hop.became}"
        case HopVerdict.TEST:
            return f"only the test noticed {hop.became}"
        case HopVerdict.NOTICED:
            return f'{by} noticed: "{said}", {hop.noticed} of {hop.flips}'
        case HopVerdict.HARMLESS:
            return "harmless: the value was not used"
        case HopVerdict.UNSEEN:
            return f"cannot be seen: {hop.noticed_by}"
