"""The fixture `straybit_link`: a link to the user's own server, and single flips on it."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from straybit.capture.addresses import address_in, with_address
from straybit.capture.change import changed_value
from straybit.capture.link_names import is_down
from straybit.capture.messages import CapturedMessage
from straybit.capture.proxy_links import FLIP, ProxyLinks
from straybit.report.values import change_of
from straybit.trial.errors import InvalidTrial
from straybit_faults.flip import FlipIdError
from straybit_faults.identity import matches
from straybit_faults.names import suggest_alternatives
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.values import about_wire, known_schemes
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire

SHOWN = 5
"""Number of messages that an error lists."""


class OwnLink:
    """A link to `server`, which is HOST:PORT or a URL.

    Pass `url`, or `host` and `port`, to the code under test.
    """

    def __init__(
        self, links: ProxyLinks, server: str, flipped: list[str], *, wire: str | None, seed: int
    ) -> None:
        __tracebackhide__ = True
        self._links = links
        self._flipped = flipped
        self._seed = seed
        address = address_in(server)
        scheme = (
            server.partition("://")[0].partition("+")[0] if "://" in server else _scheme(address[1])
        )
        known = sorted(known_schemes())
        if scheme not in (*known, "tcp"):
            raise ValueError(
                f"unknown scheme {scheme!r}; "
                f"{suggest_alternatives(scheme, known, 'there are')}, and HOST:PORT"
            )
        if is_down(*address):
            raise ConnectionRefusedError(f"nothing listens on {format_address(*address)}")
        self.host, self.port = links.through(*address)
        self.url = with_address(
            server if "://" in server else f"{scheme}://{server}", (self.host, self.port)
        )
        self.wire = wire or _wire_of(scheme)
        (self.name,) = links.names([address])
        links.wires[self.name] = self.wire

    def flip(
        self,
        identity: str | None = None,
        *,
        field: str | None = None,
        bit: int | None = None,
        ordinal: int = 0,
        reply: bool = False,
        message: str | None = None,
    ) -> Flipping:
        """Flip one bit of a message that is sent inside the `with` block.

        `identity` names the message, such as `SET order:*` or `PUT /bucket/*`;
        `*` stands for any text.
        `ordinal` counts those messages from 0. `reply` flips in the reply instead of the request.
        `message` is the wire's kind of message (docs/wires.md), if you don't mean the usual one.
        Without `field` and `bit`, the seed decides.
        Raises FlipIdError for an impossible flip,
        and InvalidTrial at the end of the block if it was not delivered.
        """
        __tracebackhide__ = True
        direction = Direction.DOWN if reply else Direction.UP
        message = message or _usual(self.wire, direction)
        which_message = {
            "wire": self.wire,
            "message": message,
            "identity": identity,
            "ordinal": ordinal,
        }
        which_bit = {"field": field, "bit": bit, "seed": self._seed}
        given = {name: one for name, one in (which_message | which_bit).items() if one is not None}
        try:
            read_attributes("bitflip", given, direction)
        except ValueError as error:
            raise FlipIdError(str(error)) from None
        return Flipping(self._links, self.name, direction, given, self._flipped)

    def census(
        self,
        identity: str | None = None,
        *,
        field: str | None = None,
        **which: Any,  # noqa: ANN401 - as flip
    ) -> Iterator[Flipping]:
        """Yield one `flip` for every bit of that message, or of its `field`.

        Use each in a `with` block.
        The first one changes nothing; it is needed to learn the size of the message.
        """
        control = self.flip(identity, field=field, **which)
        control.aim["control"] = True
        yield control
        assert control.sent is not None, "use each flip in a with block"
        for one in control.sent.fields:
            if field in (None, one.name):
                for bit in range(8 * control.sent.size_of(one)):
                    yield self.flip(identity, field=one.name, bit=bit, **which)


@dataclass(eq=False, repr=False)  # a message may have passwords
class Flipping:
    """One flip, while its `with` block runs.

    Afterwards, `sent` is the message as its sender sent it.
    A description of what was flipped is added to `flipped`.
    """

    links: ProxyLinks
    link: str
    direction: Direction
    aim: dict[str, Any]
    flipped: list[str]
    sent: CapturedMessage | None = None

    def __enter__(self) -> None:
        self._began = time.monotonic()
        self.links.arm_at(self.link, self.direction, self.aim)

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        __tracebackhide__ = True
        carried = [
            sent for sent in self.links.exchange(self._began).messages if sent.link == self.link
        ]
        messages = [
            sent
            for sent in carried
            if (sent.direction, sent.kind) == (self.direction, self.aim["message"])
        ]
        equals = [
            sent for sent in messages if matches(self.aim.get("identity", "*"), sent.identity)
        ]
        self.sent = next(iter(equals[self.aim["ordinal"] :]), None)
        receipt = self.links.receipt()
        if receipt is not None and not receipt.control:
            self.flipped.append(_describe(receipt, self.sent))
        if receipt is None and error is None:
            why = (
                self.links.server.missed(FLIP)
                if self.sent
                else f"{self._describe_aim()} was not sent; {_describe_sent(messages)}"
            )
            if not self.sent and any(sent.kind in about_wire(sent.wire).opaque for sent in carried):
                why = f"the connection is encrypted: {about_wire(self.aim['wire']).readable}"
            raise InvalidTrial(f"INVALID: {why or 'the receiver never acknowledged the flip'}")

    def _describe_aim(self) -> str:
        number = f"number {self.aim['ordinal']} of " if self.aim["ordinal"] else ""
        return f"{number}{self.aim.get('identity', '')} ({self.aim['message']})"


def _scheme(port: int) -> str:
    return next((scheme for scheme, (_, usual) in known_schemes().items() if usual == port), "tcp")


def _wire_of(scheme: str) -> str:
    """Return the wire for connections to a URL with this scheme.

    `turns` if it is unknown or uses TLS.
    """
    known = known_schemes()
    uses_tls = scheme.endswith("s") and scheme.removesuffix("s") in known
    return "turns" if uses_tls or scheme not in known else known[scheme][0]


def _usual(wire: str, direction: Direction) -> str:
    """Return the usual kind of requests, or of replies.

    The first kind if the wire has no usual one.
    """
    usual = about_wire(wire).usual
    if usual is not None:
        return usual[direction is Direction.DOWN]
    return next(kind for kind, only in find_wire(wire).kinds.items() if only in (None, direction))


def _describe(receipt: Receipt, sent: CapturedMessage | None) -> str:
    """Return what was flipped, such as `body of POST /carts, bit 81: apple -> arple`."""
    as_in_check = changed_value(sent, receipt.field or "", receipt.field_bit or 0)
    change = as_in_check or change_of(receipt)  # of a large message, only the beginning is recorded
    assert change is not None, "only a control changes nothing"
    reply = "the reply to " if receipt.direction is Direction.DOWN else ""
    about = receipt.identity or receipt.message
    return (
        f"{receipt.field} of {reply}{about}, bit {receipt.field_bit}: "
        f"{change.before} -> {change.after}"
    )


def _describe_sent(messages: list[CapturedMessage]) -> str:
    """Return what was sent instead."""
    names = list(dict.fromkeys(sent.identity for sent in messages))
    if not names:
        return (
            "no such message passed this link. "
            "Does the code under test use the link's url, or its host and port?"
        )
    return f"these were: {', '.join(names[:SHOWN])}{', ...' if len(names) > SHOWN else ''}"
