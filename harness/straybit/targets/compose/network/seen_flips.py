"""Suggest flips that would have hit the traffic that was seen, as lines to paste. No I/O."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.spots import identity_pattern
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.traffic import TEST, link_name, link_nodes
from straybit_faults.aim import places_of
from straybit_faults.flip import FieldAim, Flip, Link, ToxicAim
from straybit_faults.identity import matches
from straybit_faults.values.places import find_equal, find_packed
from straybit_faults.wire import Direction, FieldClass


class _Route(NamedTuple):
    """The link and the direction of a flip that straybit suggests to the user.

    The link is named so that it stays valid if a store's leader changes.
    """

    link: Link
    direction: Direction


def suggest_flip(missed: Flip, messages: Sequence[CapturedMessage], survey: LinkSurvey) -> str:
    """Return advice on another flip to try, after a test's flip has matched no message; or "".

    The suggested flip would have hit the traffic that was recorded.
    """
    own_links = survey.real_links(str(missed.link))
    matching = [message for message in messages if _would_hit(missed, message)]
    routes = Counter(_route_of(message, survey) for message in _nearest(matching, own_links))
    for route, _ in routes.most_common():
        if route != (missed.link, missed.direction):
            moved = Flip(*route, missed.aim, missed.control)
            return f"This flip matches the traffic that was seen:\n  {as_source(moved)}"
    for flip in frequent_flips(_nearest(messages, own_links), survey, FieldClass.PAYLOAD):
        if flip != missed:
            return f"This flip matches other messages that were seen:\n  {as_source(flip)}"
    return ""


def frequent_flips(
    messages: Iterable[CapturedMessage],
    survey: LinkSurvey,
    field_class: FieldClass,
    *,
    min_span_s: float = 0.0,
) -> Iterator[Flip]:
    """Suggest a flip for each type of message in recorded traffic, the most frequent first.

    Each flip changes a field of the given class, such as the payload.
    A type only counts if its first and its last message are `min_span_s` apart.
    """
    sorts: dict[tuple[_Route, str, str | None], list[CapturedMessage]] = defaultdict(list)
    for message in messages:
        if not is_setup(message):
            sorts[_route_of(message, survey), message.kind, identity_pattern(message)].append(
                message
            )
    for (route, kind, identity), alike in sorted(sorts.items(), key=lambda sort: -len(sort[1])):
        # A flip takes the first such message, so each of them must have the field.
        names = [_field_names(message, field_class) for message in alike]
        shared = [name for name in names[0] if all(name in others for others in names)]
        times = [message.at for message in alike]
        if shared and max(times) - min(times) >= min_span_s:
            yield Flip(*route, FieldAim(kind, 0, shared[0], (0,), identity=identity))


def as_source(flip: Flip) -> str:
    """Return the Python call, such as `BitFlip(...)`, with which a test creates a given flip."""
    call = f'BitFlip("{flip.link}"'
    options: dict[str, object] = {}
    match flip.aim:
        case FieldAim(kind, ordinal, field, bits, repair, identity):
            options = {"message": kind, "identity": identity, "field": field}
            options["bit"] = bits[0] if len(bits) == 1 else list(bits)
            options |= {"ordinal": ordinal or None, "repair": repair or None}
        case ToxicAim("bitflip", pairs) if "text" in (attributes := dict(pairs)):
            options["value"] = attributes["text"]
            numbers = ["ordinal"] if "decoded" in attributes else ["bit", "ordinal"]
            options |= {name: int(attributes[name]) for name in numbers if name in attributes}
        case ToxicAim(kind, pairs):
            call = f'Toxic("{kind}", "{flip.link}"'
            options = {name: _as_literal(text) for name, text in pairs}
    if flip.direction is Direction.DOWN:
        options["direction"] = "down"
    if flip.control:
        options["control"] = True
    for name, value in options.items():
        if isinstance(value, str):
            call += f", {name}={json.dumps(value, ensure_ascii=False)}"
        elif value is not None:
            call += f", {name}={value}"
    return f"{call})"


def _as_literal(text: str) -> str | int:
    return int(text) if text.isdecimal() and str(int(text)) == text else text


def _would_hit(flip: Flip, message: CapturedMessage) -> bool:
    """Return whether a flip's target matches a recorded message, regardless of their links."""
    aim = flip.aim
    if isinstance(aim, FieldAim):
        return _is_named(message, aim.kind, aim.identity) and message.field(aim.field) is not None
    attributes = dict(aim.attributes) if isinstance(aim, ToxicAim) else {}
    if "text" in attributes:
        return _has_text(message, attributes["text"], is_decoded="decoded" in attributes)
    return _is_named(message, attributes.get("message"), attributes.get("identity"))


def _is_named(message: CapturedMessage, kind: str | None, identity: str | None) -> bool:
    return message.kind == kind and matches(identity or "*", message.identity)


def _has_text(message: CapturedMessage, text: str, *, is_decoded: bool) -> bool:
    if list(places_of(text.encode(), message.data)):
        return True
    if not is_decoded:
        return False
    is_equal = any(match.scale == 1 for match in find_equal(message.data, message.leaves, text))
    return is_equal or any(find_packed(message.leaves, text.encode()))


def _nearest(
    messages: Sequence[CapturedMessage], links: Sequence[str]
) -> Sequence[CapturedMessage]:
    """Return the recorded messages that are closest to the given links, to suggest a flip in one.

    Those are the messages between the services of these links. If there are none, use those between
    any nodes, or else all.
    """
    ends = {node for link in links for node in link_nodes(link)}
    between_ends = [message for message in messages if ends.issuperset(link_nodes(message.link))]
    between_nodes = [message for message in messages if TEST not in link_nodes(message.link)]
    return between_ends or between_nodes or messages


def _route_of(message: CapturedMessage, survey: LinkSurvey) -> _Route:
    ends = link_nodes(message.link)
    if group := survey.names.group_with(*ends):
        return _Route(Link(group, group), Direction.UP)
    link = message.link
    ports = [port for other, port in survey.ports.items() if link_nodes(other) == ends]
    if len(ports) > 1 and message.udp_port is None:
        link = link_name(*ends, survey.ports[link])
    return _Route(Link.parse(link), message.direction)


def _field_names(message: CapturedMessage, field_class: FieldClass) -> list[str]:
    """Return the names of a message's fields of one class, such as payload, the largest first.

    Empty fields are left out.
    """
    fields = sorted(message.fields, key=message.size_of, reverse=True)
    return [field.name for field in fields if field.cls is field_class and message.size_of(field)]
