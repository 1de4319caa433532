"""The flips that a test injects, checked against the system before anything is armed."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, Protocol, runtime_checkable

import msgspec

from straybit.chaos.workload.values import MARKER
from straybit.target import Links
from straybit_faults.aim import check_aim
from straybit_faults.attach.link_set import LinkSet
from straybit_faults.client import STREAMS, ProxyServer, Stream
from straybit_faults.flip import (
    Aim,
    DataAim,
    FieldAim,
    Flip,
    FlipIdError,
    Link,
    OffsetAim,
    ToxicAim,
)
from straybit_faults.names import suggest_alternatives
from straybit_faults.toxics import TOXICS, Content
from straybit_faults.toxics.attributes import refuse_aim
from straybit_faults.toxics.transports import DATAGRAM, with_default_aim
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire

MAX_LINKS_LISTED = 12
"""Maximum number of known links to list in an error message."""
AT_WRITE = ToxicAim("bitflip", (("write", "true"),))
"""The aim of a flip that changes one of the workload's writes: `BitFlip(link, write=True)`."""


@runtime_checkable
class AttachedLinks(Protocol):
    """An interface for looking up the links that straybit has found in an application's traffic.

    It resolves the names of sets of links, knows their protocols, and suggests flips.
    """

    def link_set(self, link: str) -> LinkSet | None:
        """Return the set of links that a name such as `GROUP:GROUP` stands for.

        Return None for the name of a single link, or an unknown name.
        """

    def wire_for(self, link: str, kind: str) -> str:
        """Return the protocol that a link uses for a given kind of message.

        If there is none, return the link's main protocol.
        """

    def suggest_flip(self, missed: Flip) -> str:
        """Suggest another flip to the user, after one has found no message to corrupt.

        The suggestion is based on the traffic seen so far.
        Return a sentence, or an empty string.
        """


class ToxicRequest(msgspec.Struct, frozen=True):
    """A request to the proxy of a link to add the rule (a toxic) that performs a flip."""

    flip: str
    link: str
    kind: str
    direction: Direction
    attributes: dict[str, Any]

    @property
    def stream(self) -> Stream:
        """The direction of the affected traffic in Toxiproxy's terms: upstream or downstream."""
        return STREAMS[self.direction]

    def arm(self, proxy: ProxyServer, name: str) -> None:
        """Make the proxy apply this flip, by adding a rule (a toxic) with the given name.

        Raises ProxyError.
        """
        proxy.add_toxic(
            self.link, self.kind, self.attributes, stream=self.stream, name=name, flip=self.flip
        )


def BitFlip(  # noqa: N802 - a fault reads as a noun
    link: str,
    *,
    message: str | None = None,
    field: str | None = None,
    bit: int | Iterable[int] | None = None,
    value: str | None = None,
    identity: str | None = None,
    ordinal: int = 0,
    direction: str = "up",
    repair: bool = False,
    control: bool = False,
    write: bool = False,
) -> Flip:
    """Flip one bit, or up to eight, in a field of one message on `link`, such as `lb-1:storage-2`.

    In containers, an end of the link may be a group: `peers:peers` takes the first matching
    message that one member sends to another, on any port, be it a request or a reply.
    `message` is the kind of message, and `ordinal` its number, counted from 0.
    With `identity`, such as `SET order:*`, only matching messages are counted.
    Alternatively, `value` aims at a text, such as `19.99`, in any protocol.
    `ordinal` then counts the occurrences of the text, and `bit` is counted from its start.
    The default bit leaves a plausible value. Without `bit`, equal values in other encodings count,
    too, such as a binary NUMERIC or a member of compressed JSON.
    `write=True` needs no other aim: it changes one of the workload's own writes as it passes.
    If that cannot be seen, as in encrypted traffic, it changes a byte that is sent meanwhile.
    `direction` is `up` for requests and `down` for replies.
    `repair` corrects the message's checksum after the flip.
    `control` does everything except change the bit.
    Raises FlipIdError for an impossible flip.
    The trial checks whether the link, message and field exist.
    """
    if write:
        if message or field or value or identity or ordinal or repair or bit is not None:
            raise FlipIdError("write=True finds its own place; it takes only direction and control")
        return _make_flip(link, direction, AT_WRITE, control=control)
    if value is not None:
        is_text = isinstance(value, str) and value != ""
        if not is_text:
            raise FlipIdError('value must be a text, such as "19.99"')
        if message or field or identity or repair:
            raise FlipIdError(
                'value="19.99" works only without message, field, identity and repair; '
                "for those, aim with message=, field= and bit="
            )
        if not isinstance(bit, int | None):
            raise FlipIdError("a flip by value changes one bit")
        return _make_flip(link, direction, _aim_at_value(value, bit, ordinal), control=control)
    if message is None or field is None or bit is None:
        raise FlipIdError('a flip needs either message=, field= and bit=, or value="19.99"')
    bits = (bit,) if isinstance(bit, int) else tuple(bit)
    aim = FieldAim(message, ordinal, field, bits, repair, identity)
    return _make_flip(link, direction, aim, control=control)


def _aim_at_value(value: str, bit: int | None, ordinal: int) -> ToxicAim:
    attributes = [("bit", str(_plausible_bit(value) if bit is None else bit))]
    if bit is None:
        attributes.append(("decoded", "true"))
    if ordinal:
        attributes.append(("ordinal", str(ordinal)))
    attributes.append(("text", value))
    return ToxicAim("bitflip", tuple(attributes))


def _plausible_bit(value: str) -> int:
    """Return which bit of a text to flip so that its first digit or letter becomes another one.

    A digit never becomes 0, because `09.99` is not valid JSON.
    """
    for index, byte in enumerate(value.encode()):
        for bit in (3, 2, 1, 0):
            before_and_after = bytes((byte, byte ^ (1 << bit)))
            if re.fullmatch(rb"\d[1-9]|[A-Za-z]{2}", before_and_after):
                return 8 * index + bit
    return 0


def Toxic(type: str, link: str, *, direction: str = "up", **attributes: object) -> Flip:  # noqa: N802 - as above
    """Apply a toxic of any type to `link`, as in `Toxic("latency", "lb-1:storage-2", latency=200)`.

    The toxic is active for as long as the trial's `with` block runs.
    A toxic that changes messages must select a message,
    by `message=` and `ordinal=`, or by `connection=` and `offset=`.
    So must `disconnect`, `stall`, `error_reply` and `outage`, by `message=`.
    `direction` is `up` for requests and `down` for replies. Raises FlipIdError as `BitFlip` does.
    """
    as_text = sorted((name, _as_text(value)) for name, value in attributes.items())
    return _make_flip(link, direction, ToxicAim(type, tuple(as_text)))


def _as_text(value: object) -> str:
    """Format an argument of a fault as text, for the id with which a flip is replayed.

    A list is joined with commas.
    """
    if isinstance(value, list | tuple):
        return ",".join(map(str, value))
    return str(value)


def _make_flip(link: str, direction: str, aim: Aim, *, control: bool = False) -> Flip:
    if direction not in {"up", "down"}:
        raise FlipIdError(f"direction {direction!r} is neither up (caller to callee) nor down")
    flip = Flip(Link.parse(link), Direction(direction), aim, control)
    return Flip.parse(str(flip))  # parsing the id validates every part of it


def require_flips(faults: Iterable[object]) -> None:
    """Raise FlipIdError unless each of the given faults is one that acts on a link.

    The message says what to write instead.
    """
    for fault in faults:
        if isinstance(fault, Flip):
            continue
        if hasattr(fault, "host"):
            raise FlipIdError(f"{fault!r} acts on a host, not on a link; pass it to cluster.trial")
        raise FlipIdError(
            f"this system's trials take faults such as BitFlip(...) and Toxic(...), not {fault!r}"
        )


def check_link(link: Link, links: Links) -> str:
    """Return the name of the link's wire protocol.

    Raises FlipIdError for an unknown link; the message lists the known ones.
    """
    if isinstance(links, AttachedLinks) and links.link_set(str(link)):
        return links.wire_for(str(link), "")
    wires = links.wires(link.caller)
    if str(link) in wires:
        return wires[str(link)]
    all_links = sorted(links.wires())
    if wires:
        hint = f"{link.caller} has {', '.join(sorted(wires))}"
    elif 0 < len(all_links) <= MAX_LINKS_LISTED:
        hint = f"there are {', '.join(all_links)}"
    else:
        hint = "`straybit list links` names them"
    raise FlipIdError(f"there is no link {link}; {hint}")


def _wire_of(flip: Flip, links: Links) -> str:
    """Return the name of the protocol of the message that a flip is to change.

    If a link can carry several protocols, `links` has a method that chooses by the message's kind.
    """
    wire = check_link(flip.link, links)
    kind = _kind_of(flip.aim)
    if kind is None or not isinstance(links, AttachedLinks):
        return wire
    return links.wire_for(str(flip.link), kind)


def _kind_of(aim: Aim) -> str | None:
    """Return the kind of message that a flip is aimed at, or None if it names none."""
    if isinstance(aim, ToxicAim):
        return with_default_aim(aim.toxic, dict(aim.attributes)).get("message")
    return None if isinstance(aim, OffsetAim) else aim.kind


def _as_it_travels(flip: Flip, links: Links, wire: str) -> Flip:
    """Return a flip whose direction, up or down, is the one in which its message travels.

    This only changes a flip whose link has a group of nodes at one end, and no port.
    """
    link_set = links.link_set(str(flip.link)) if isinstance(links, AttachedLinks) else None
    if link_set is None or not link_set.by_role:
        return flip
    direction = find_wire(wire).kinds.get(_kind_of(flip.aim) or "")
    return msgspec.structs.replace(flip, direction=direction or flip.direction)


def check_flip(flip: Flip, links: Links) -> None:
    """Raise FlipIdError unless the flip's link, message, field and bit can exist.

    The message says what is possible.
    """
    wire = _wire_of(flip, links)
    flip = _as_it_travels(flip, links, wire)
    aim = flip.aim
    if isinstance(aim, OffsetAim):
        return
    if isinstance(aim, ToxicAim):
        for link in _typed_attributes(flip, aim, wire).get("links", ()):
            check_link(Link.parse(link), links)
        return
    place: dict[str, Any] = {}
    if isinstance(aim, FieldAim):
        place = {"field": aim.field, "bits": aim.bits, "repair": aim.repair}
    elif wire != "http1":
        raise FlipIdError(
            f"{aim.fault} is a fault of requests and replies; {flip.link} carries {wire}"
        )
    try:
        check_aim(
            find_wire(wire),
            flip.direction,
            aim.kind,
            identity=aim.identity,
            owners=links.owners(),
            **place,
        )
    except ValueError as error:
        raise FlipIdError(str(error)) from None


def toxic_of(flip: Flip, links: Links) -> ToxicRequest:
    """Return the request for the proxy rule (a toxic) that performs a flip on its link."""
    wire = _wire_of(flip, links)
    toxic = toxic_for_wire(wire, _as_it_travels(flip, links, wire))
    return msgspec.structs.replace(toxic, flip=str(flip), direction=flip.direction)


def toxic_for_wire(wire: str, flip: Flip) -> ToxicRequest:
    """Return the request for the proxy rule (a toxic) that performs a flip.

    `wire` is the name of the protocol that the flip's link carries.
    """
    attributes: dict[str, Any]
    kind = "bitflip"
    match flip.aim:
        case OffsetAim(connection, offset, bit):
            attributes = {"connection": connection, "offset": offset, "bit": bit}
        case FieldAim(message, ordinal, field, bits, repair):
            attributes = {
                "wire": wire,
                "message": message,
                "ordinal": ordinal,
                "field": field,
                "bits": list(bits),
            }
            if repair:
                attributes["repair"] = True
        case DataAim(message, ordinal, fault):
            kind, _, argument = fault.partition(":")
            attributes = {"wire": wire, "message": message, "ordinal": ordinal}
            if kind == "truncate":
                attributes["bytes"] = int(argument)
            elif kind == "drop_header":
                attributes["name"] = argument
        case ToxicAim(kind) as aim:
            attributes = _typed_attributes(flip, aim, wire)
    if isinstance(flip.aim, FieldAim | DataAim) and flip.aim.identity is not None:
        attributes["identity"] = flip.aim.identity
    if flip.control:
        attributes["control"] = True
    return ToxicRequest(str(flip), str(flip.link), kind, flip.direction, attributes)


def _typed_attributes(flip: Flip, aim: ToxicAim, wire: str) -> dict[str, Any]:
    """Return the attributes of a proxy fault (a toxic), converted from text to their types.

    Raises FlipIdError for a toxic that could never act.
    """
    if aim == AT_WRITE:
        aim = _aim_at_value(MARKER, None, 0)
    toxic = TOXICS.get(aim.toxic)
    if toxic is None:
        raise FlipIdError(
            f"there is no toxic {aim.toxic!r}; "
            f"{suggest_alternatives(aim.toxic, TOXICS, 'there are')}"
        )
    if flip.control and not issubclass(toxic, Content):
        raise FlipIdError(f"toxic {aim.toxic} cannot be a control: it changes no message")
    given: dict[str, Any] = dict(aim.attributes)
    try:
        refuse_aim(aim.toxic, given)
    except ValueError as error:
        raise FlipIdError(f"toxic {error}") from None
    # The proxy would ignore a misspelt attribute, and the trial would then prove nothing.
    for name in given:
        if name not in toxic.__struct_fields__:
            suggestion = suggest_alternatives(name, toxic.__struct_fields__)
            raise FlipIdError(f"toxic {aim.toxic} has no attribute {name!r}; {suggestion}")
    if "links" in given:
        given["links"] = given["links"].split(",") if given["links"] else []
    if wire == DATAGRAM:
        given = with_default_aim(aim.toxic, given)
    if "message" in given:
        given.setdefault("wire", wire)
    try:
        checked = msgspec.convert(given, toxic, strict=False)
        checked.check(flip.direction)
    except (ValueError, msgspec.ValidationError) as error:
        raise FlipIdError(f"toxic {aim.toxic}: {error}") from None
    return {name: getattr(checked, name) for name in given}
