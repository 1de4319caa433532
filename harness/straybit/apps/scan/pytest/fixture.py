"""The fixture `straybit_link`: a link to the user's own server, and single flips on it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from straybit.chaos.errors import InvalidTrial
from straybit.engine.capture.addresses import parse_server_address, with_address
from straybit.engine.capture.change import changed_value
from straybit.engine.capture.link_names import is_down
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.proxy_links import FLIP, ProxyLinks, proxy_time
from straybit.engine.capture.unread import UNKNOWN_WIRE
from straybit.report.values import change_of
from straybit_faults.flip import FlipIdError
from straybit_faults.identity import matches
from straybit_faults.names import suggest_alternatives
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.values import about_wire, known_schemes
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire

MAX_MESSAGES_LISTED = 5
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
        address = parse_server_address(server)
        url = server if "://" in server else f"{_scheme_of_port(address[1])}://{server}"
        # SQLAlchemy adds the driver to the scheme, as in postgresql+asyncpg.
        scheme = url.partition("://")[0].partition("+")[0]
        known = sorted(known_schemes())
        if scheme not in (*known, "tcp"):
            raise ValueError(
                f"unknown scheme {scheme!r}; "
                f"{suggest_alternatives(scheme, known, 'there are')}, and HOST:PORT"
            )
        if is_down(*address):
            raise ConnectionRefusedError(f"nothing listens on {format_address(*address)}")
        self.host, self.port = links.through(*address)
        self.url = with_address(url, (self.host, self.port))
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

        `identity` names the message, such as `SET order:*`; `*` stands for any text.
        `ordinal` counts those messages from 0. `reply` flips in the reply instead of the request.
        `message` is the wire's kind of message, if you don't mean the usual one;
        see docs/reference/faults.md.
        Without `field` and `bit`, the seed decides.

        Raises FlipIdError for an impossible flip. Raises InvalidTrial at the end of the block if
        the flip was not delivered.
        """
        __tracebackhide__ = True
        direction = Direction.DOWN if reply else Direction.UP
        message = message or _default_kind(self.wire, direction)
        attributes = {
            "wire": self.wire,
            "message": message,
            "identity": identity,
            "ordinal": ordinal,
            "field": field,
            "bit": bit,
            "seed": self._seed,
        }
        aim = {name: value for name, value in attributes.items() if value is not None}
        try:
            read_attributes("bitflip", aim, direction)
        except ValueError as error:
            raise FlipIdError(str(error)) from None
        return Flipping(self._links, self.name, direction, aim, self._flipped)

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
        for sent_field in control.sent.fields:
            if field in (None, sent_field.name):
                for bit in range(8 * control.sent.size_of(sent_field)):
                    yield self.flip(identity, field=sent_field.name, bit=bit, **which)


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
        self._began = proxy_time()
        self.links.arm_at(self.link, self.direction, self.aim)

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        __tracebackhide__ = True
        capture = self.links.exchange(self._began)
        on_link = [message for message in capture.messages if message.link == self.link]
        identity = self.aim.get("identity", "*")
        matching = [
            message for message in self._of_kind(on_link) if matches(identity, message.identity)
        ]
        ordinal = self.aim["ordinal"]
        self.sent = matching[ordinal] if ordinal < len(matching) else None

        receipt = self.links.receipt()
        if receipt is not None and not receipt.control:
            self.flipped.append(_describe(receipt, self.sent))
        if receipt is None and error is None:
            raise InvalidTrial(self._explain_miss(on_link))

    def _of_kind(self, messages: list[CapturedMessage]) -> list[CapturedMessage]:
        """Return the messages whose direction and kind match the flip."""
        wanted = (self.direction, self.aim["message"])
        return [message for message in messages if (message.direction, message.kind) == wanted]

    def _explain_miss(self, on_link: list[CapturedMessage]) -> str:
        """Return why the flip was not delivered, given the messages that passed its link."""
        if self.sent is not None:
            return self.links.server.missed(FLIP) or "the receiver never acknowledged the flip"
        if any(message.kind in about_wire(message.wire).opaque for message in on_link):
            return f"the connection is encrypted: {about_wire(self.aim['wire']).readable}"
        return f"{self._describe_aim()} was not sent; {_describe_sent(self._of_kind(on_link))}"

    def _describe_aim(self) -> str:
        number = f"number {self.aim['ordinal']} of " if self.aim["ordinal"] else ""
        return f"{number}{self.aim.get('identity', '')} ({self.aim['message']})"


def _scheme_of_port(port: int) -> str:
    for scheme, (_, default_port) in known_schemes().items():
        if default_port == port:
            return scheme
    return "tcp"


def _wire_of(scheme: str) -> str:
    """Return the wire for a URL with this scheme; `turns` if it is unknown or uses TLS."""
    known = known_schemes()
    uses_tls = scheme.endswith("s") and scheme.removesuffix("s") in known
    return UNKNOWN_WIRE if uses_tls or scheme not in known else known[scheme][0]


def _default_kind(wire: str, direction: Direction) -> str:
    """Return the wire's usual kind of message in that direction, or else its first one."""
    usual_kinds = about_wire(wire).usual
    if usual_kinds is not None:
        request, reply = usual_kinds
        return reply if direction is Direction.DOWN else request
    kinds = find_wire(wire).kinds
    return next(kind for kind, only_in in kinds.items() if only_in in (None, direction))


def _describe(receipt: Receipt, message: CapturedMessage | None) -> str:
    """Describe the flip, such as `body of POST /carts, bit 81: apple -> arple`."""
    change = changed_value(message, receipt.field or "", receipt.field_bit or 0)
    if change is None:  # only the start of a large message is recorded
        change = change_of(receipt)
    assert change is not None, "only a control changes nothing"
    reply = "the reply to " if receipt.direction is Direction.DOWN else ""
    message_name = receipt.identity or receipt.message
    return (
        f"{receipt.field} of {reply}{message_name}, bit {receipt.field_bit}: "
        f"{change.before} -> {change.after}"
    )


def _describe_sent(messages: list[CapturedMessage]) -> str:
    """Describe the messages that were sent instead of the targeted one."""
    names = list(dict.fromkeys(message.identity for message in messages))
    if not names:
        return (
            "no such message passed this link. "
            "Does the code under test use the link's url, or its host and port?"
        )
    if len(names) > MAX_MESSAGES_LISTED:
        names = [*names[:MAX_MESSAGES_LISTED], "..."]
    return f"these were: {', '.join(names)}"
