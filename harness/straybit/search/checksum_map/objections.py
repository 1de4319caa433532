"""Recognise possible rejections, and match them with the flips that caused them; pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.engine.capture.messages import CapturedMessage
from straybit.quoting import gate
from straybit.quoting.complaints import SERVICE_LOGS, failed_checks_in
from straybit.quoting.excerpts import remove_colours
from straybit.search.checksum_map.model import Objection
from straybit.targets.compose.evidence.check_advice import phrases_in
from straybit.targets.compose.network.traffic import sender_and_receiver

REACTION_S = 2.0
"""How long a node may take to reject a message."""
CROWDED_S = 0.25
"""If two flips reach a node within this time, the order of its reactions proves nothing."""


def in_log_line(
    node: str, at: float, line: str, *, checks: Mapping[str, str], services: Collection[str]
) -> Objection | None:
    """Return a line as an objection, if it matches one of the `checks` or is a complaint."""
    named = [check for check, pattern in checks.items() if re.search(pattern, line)]
    line = remove_colours(line).strip()
    if not named and not SERVICE_LOGS.detect(line):
        return None
    named = named or sorted(failed_checks_in(line))
    if named:
        return Objection(node=node, at=at, kind=named[0], text=gate.mask(line), names_check=True)
    any_service = "|".join(map(re.escape, services))
    # Single words and numbers may be quoted from the message.
    kind = "|".join(phrases_in(re.sub(rf"\b(?:{any_service})\b", "", line)))
    return Objection(node=node, at=at, kind=kind, text=gate.mask(line))


def in_replies(messages: Iterable[CapturedMessage]) -> Iterator[Objection]:
    """Yield an objection for each message that reports an error."""
    for message in messages:
        if code := message.error or message.protocol.error(message):
            node, _ = sender_and_receiver(message.link, message.direction)
            checks = sorted(failed_checks_in(message.data.decode(errors="replace")))
            text = checks[0] if checks else f"error reply {code}"
            yield Objection(
                node=node, at=message.at, kind=text, text=text, names_check=bool(checks)
            )


@dataclass(eq=False)
class Arrival:
    """A flip that reached `node`. `rivals` are the flips whose rejections could be its own."""

    node: str
    at: float
    rejections: dict[str, Objection] = field(default_factory=dict)
    rivals: set[Arrival] = field(default_factory=set)


def match_objections(arrivals: Sequence[Arrival], objections: Iterable[Objection]) -> None:
    """Give each objection to the latest flip at its node that has none of that kind yet."""
    series: dict[tuple[str, str], list[Objection]] = defaultdict(list)
    for objection in sorted(objections, key=lambda objection: objection.at):
        series[objection.node, objection.kind].append(objection)

    for (_, kind), alike in series.items():
        is_noise = not all(_possible_causes(objection, arrivals) for objection in alike)
        if is_noise and not alike[0].names_check:
            continue
        for objection in alike:
            causes = _possible_causes(objection, arrivals)
            if unanswered := [cause for cause in causes if kind not in cause.rejections]:
                max(unanswered, key=lambda cause: cause.at).rejections[kind] = objection

    for arrival in arrivals:
        for kind, objection in arrival.rejections.items():
            for other in _possible_causes(objection, arrivals):
                has_its_own = (
                    kind in other.rejections if objection.names_check else other.rejections
                )
                if not has_its_own and abs(other.at - arrival.at) < CROWDED_S:
                    arrival.rivals.add(other)
                    other.rivals.add(arrival)


def _possible_causes(objection: Objection, arrivals: Sequence[Arrival]) -> list[Arrival]:
    at_node = [arrival for arrival in arrivals if arrival.node == objection.node]
    return [arrival for arrival in at_node if 0 <= objection.at - arrival.at <= REACTION_S]
