"""Describe a route in words, for the terminal and the reports.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from straybit.apps.follow.hops import NO_COMPLAINT, OPEN, Hop, HopVerdict, Route
from straybit.targets.compose.network.traffic import TEST
from straybit.targets.compose.network.unread import describe_unread

MAX_LABEL_LENGTH = 40

_NAMES_IN_HEADLINE = {
    HopVerdict.NOTICED: "protected",
    HopVerdict.HARMLESS: "harmless",
    HopVerdict.UNSEEN: "without a verdict",
}


def headline(route: Route) -> str:
    """Summarise the verdicts of a route in a sentence or two."""
    if not route.has_verdict:
        reasons = dict.fromkeys(hop.noticed_by for hop in route.hops)
        return f"No verdict on the route of {_name_of(route)}: {'; '.join(reasons)}."
    answer = _describe_holes(route) or _describe_protection(route)
    return answer if route.finished else f"{answer} Not every hop was tried."


def _describe_holes(route: Route) -> str:
    """Describe the hops on which the value could change; empty if the route has no holes."""
    holes = [hop for hop in route.hops if hop.verdict in OPEN]
    if not holes:
        return ""
    judged = sum(hop.verdict is not HopVerdict.UNSEEN for hop in route.hops)
    comma = ""
    if not route.finished:
        where = "at least 1 hop" if len(holes) == 1 else f"at least {len(holes)} hops"
    else:
        where = _every_hop(judged) if len(holes) == judged else f"{len(holes)} of its {judged} hops"
        if judged < len(route.hops) or route.unread:
            has_unjudged = judged < len(route.hops)
            known = _judged_hops(judged) if has_unjudged else _visible_hops(judged)
            where = known if len(holes) == judged else f"{len(holes)} of {known}"
            comma = ","
    has_complaints = any(map(_has_complaint, holes))
    if all(hop.verdict is HopVerdict.TEST for hop in holes) and not has_complaints:
        return (
            f"Only the test noticed when {_name_of(route)} changed on {where}. "
            "In production, nobody would."
        )
    is_mixed = any(hop.verdict is HopVerdict.TEST for hop in holes)
    ending = "without any service noticing" if is_mixed else "without anybody noticing"
    if has_complaints:
        ending = "and still be used"
    return f"{_name_of(route)} could change on {where}{comma} {ending}."


def _has_complaint(hole: Hop) -> bool:
    """Return whether a service complained about a wrong value that got through."""
    return hole.reason not in ("", NO_COMPLAINT)


def _name_of(route: Route) -> str:
    """Return the value. A single word is quoted, so that it is not read as part of a sentence."""
    return f'"{route.value}"' if route.value.isalpha() else route.value


def _describe_protection(route: Route) -> str:
    counts = Counter(hop.verdict for hop in route.hops)
    if route.finished and counts.keys() == {HopVerdict.NOTICED}:
        if route.unread:
            return (
                f"{_name_of(route)} is protected on {_visible_hops(len(route.hops))}, "
                "but it may also travel in traffic that was not read."
            )
        return f"{_name_of(route)} is protected on {_every_hop(len(route.hops))}."
    tally = ", ".join(
        f"{counts[verdict]} {name}"
        for verdict, name in _NAMES_IN_HEADLINE.items()
        if counts[verdict]
    )
    return f"No hole was found on the hops of {_name_of(route)}: {tally}."


def _every_hop(count: int) -> str:
    return {1: "its only hop", 2: "both hops"}.get(count, f"all {count} hops")


def _visible_hops(count: int) -> str:
    return "the hop that can be seen" if count == 1 else f"the {count} hops that can be seen"


def _judged_hops(count: int) -> str:
    return "the only hop with a verdict" if count == 1 else f"the {count} hops with a verdict"


def describe_limits(route: Route) -> list[str]:
    """Return sentences about the traffic and the services that the verdicts do not cover."""
    sentences = describe_unread(route.unread)
    if route.unreached:
        sentences.append(f"The value was not seen at {', '.join(route.unreached)}.")
    return sentences


def format_route(route: Route) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    yield headline(route)
    yield ""
    sender_width = max((len(hop.sender) for hop in route.hops), default=0)
    receiver_width = max((len(hop.receiver) for hop in route.hops), default=0)
    label_width = max((len(label_of(hop, route)) for hop in route.hops), default=0)
    numbered = list(enumerate(route.hops, 1))
    for number, hop in numbered:
        ends = f"{hop.sender:<{sender_width}} -> {hop.receiver:<{receiver_width}}"
        verdict = describe_verdict(hop)
        if hop.rule and hop.verdict is HopVerdict.UNSEEN:
            verdict += f" [{hop.rule}]"
        yield f"{number:>3}  {ends}  {label_of(hop, route):<{label_width}}  {verdict}"

    for paragraph in (route.advice, describe_limits(route)):
        if paragraph:
            yield ""
            yield from paragraph

    commands = [f"{number:>3}  {hop.repeat}" for number, hop in numbered if hop.repeat]
    if commands:
        yield ""
        yield "To repeat one hop:"
        yield from commands


def label_of(hop: Hop, route: Route) -> str:
    """Return the hop's message name.

    Add the field if the message has the value twice, and the encoding unless it is plain text.
    """
    label = _shorten(hop.message)
    twins = [
        other for other in route.hops if (other.ends, other.message) == (hop.ends, hop.message)
    ]
    details = [hop.field] if any(other.field != hop.field for other in twins) else []
    if hop.during:
        details.append(f"for {_shorten(hop.during)}")
    if hop.spelling not in ("text", ""):
        details.append(hop.spelling)
    return f"{label} ({', '.join(details)})" if details else label


def _shorten(message: str) -> str:
    if len(message) <= MAX_LABEL_LENGTH:
        return message
    return message[: MAX_LABEL_LENGTH - len("...")] + "..."


def describe_hop(hop: Hop) -> str:
    """Return a phrase that identifies the hop, such as `from web to queue, in LPUSH orders`."""
    return f"from {hop.sender} to {hop.receiver}, in {hop.message}"


def describe_verdict(hop: Hop) -> str:
    """Describe the hop's verdict in a short phrase."""
    phrase = _describe_outcome(hop)
    if hop.inside_tls and hop.verdict in OPEN:
        return f"{phrase}; protected in transit by TLS, and open where TLS ends"
    return phrase


def _describe_outcome(hop: Hop) -> str:
    match hop.verdict:
        case HopVerdict.UNNOTICED | HopVerdict.TEST if _has_complaint(hop):
            return f"{hop.reason}: {hop.became}"
        case HopVerdict.UNNOTICED:
            return f"nobody noticed {hop.became}"
        case HopVerdict.TEST:
            return f"only the test noticed {hop.became}"
        case HopVerdict.NOTICED:
            service, _, complaint = hop.noticed_by.partition(": ")
            service = "the client" if service == TEST else service
            return f'detected by {service}: "{complaint}", {hop.noticed} of {hop.flips}'
        case HopVerdict.HARMLESS:
            return f"harmless: {hop.reason or 'the value was not used'}"
        case HopVerdict.UNSEEN:
            return f"no verdict: {hop.noticed_by}"
