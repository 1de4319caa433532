"""The wire `amqp`: AMQP 0-9-1, as RabbitMQ speaks it.

Source: https://www.rabbitmq.com/resources/specs/amqp0-9-1.pdf

A message of the application is `publish`, `deliver`, `get_ok` or `return`, then a `header`,
and any number of `body`.
Identity: what is done, with the exchange and the routing key,
such as `publish shop order.7`, also for header and body.
Other methods are called `method`;
their identity is the name of the queue or exchange, if they have one.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

import msgspec

from straybit_faults.about import ProtocolInfo, WholeMessage
from straybit_faults.numbers import Form
from straybit_faults.operation import CallPart, OperationKind, ServerRole, WireOperation
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.header_names import header_class

_PROPERTIES = (
    *(
        "content_type",
        "content_encoding",
        "headers",
        "delivery_mode",
        "priority",
        "correlation_id",
        "reply_to",
    ),
    *("expiration", "message_id", "timestamp", "type", "user_id", "app_id", "cluster_id"),
)
_PROPERTY_SIZES = {"delivery_mode": 1, "priority": 1, "timestamp": 8}
_NUMBERS = {
    **{
        b"b": (1, Form.SIGNED),
        b"B": (1, Form.INTEGER),
        b"s": (2, Form.SIGNED),
        b"u": (2, Form.INTEGER),
    },
    **{
        b"I": (4, Form.SIGNED),
        b"i": (4, Form.INTEGER),
        b"l": (8, Form.SIGNED),
        b"L": (8, Form.SIGNED),
    },
    **{b"f": (4, Form.FLOAT), b"d": (8, Form.FLOAT)},
    **{
        b"T": (8, None),
        b"t": (1, None),
        b"D": (5, None),
        b"V": (0, None),
    },  # time, boolean, decimal, no value
}
"""Sizes of values in a table, and how those that are numbers are written."""


def _properties_in(data: bytes) -> Iterator[Field]:
    """Yield the properties of a message, and its headers.

    A bit in front says whether each property is present.
    See https://www.rabbitmq.com/amqp-0-9-1-errata.
    """
    flags, at = int.from_bytes(data[:2]), 2
    for place, name in enumerate(_PROPERTIES):
        if flags >> (15 - place) & 1 and at < len(data):
            if name == "headers":
                size = int.from_bytes(data[at : at + 4])
                yield from _table(data, at + 4, at + 4 + size, "headers")
                at += 4 + size
                continue
            size = _PROPERTY_SIZES.get(name, data[at])
            at += name not in _PROPERTY_SIZES
            yield Field(name, at, size, C.PAYLOAD if name in ("expiration", "type") else C.PROTOCOL)
            at += size


def _table(data: bytes, at: int, stop: int, owner: str) -> Iterator[Field]:
    """Yield the values of a table; those in a list are left out."""
    while at < min(stop, len(data)):
        name = data[at + 1 : at + 1 + data[at]]
        at += 1 + len(name)
        kind, at, title = data[at : at + 1], at + 1, f"{owner}.{name.decode(errors='replace')}"
        size, form = _NUMBERS.get(kind, (int.from_bytes(data[at : at + 4]), None))
        at += 0 if kind in _NUMBERS else 4
        if kind == b"F":
            yield from _table(data, at, at + size, title)
        elif kind in (b"S", b"x") or form is not None:
            yield Field(title, at, size, header_class(title), number=form is not None, form=form)
        at += size


# -- frames ----------------------------------------------------------------------------------------


def _text(name: str, cls: C = C.TYPE) -> tuple[Part, Part]:
    return number(f"{name}.length", 1, C.LENGTH), Part(name, f"{name}.length", cls)


_HEAD = (number("type", 1, C.TYPE), number("channel", 2, C.PROTOCOL), number("length", 4, C.LENGTH))
_METHOD = number("method", 4, C.TYPE)
_REST, _TAG = Part("rest", -1, C.PROTOCOL), number("delivery_tag", 8, C.PROTOCOL)
_WHERE = (*_text("exchange"), *_text("routing_key", C.PAYLOAD))
_WHY = (_METHOD, number("code", 2, C.TYPE), *_text("reason"))
_NAMED = (_METHOD, Part("ticket", 2, C.PROTOCOL), *_text("name"), _REST)  # a queue or an exchange

_BASIC: dict[bytes, Kind | Kinds] = {
    b"\0\x28": Kind("publish", (_METHOD, Part("ticket", 2, C.PROTOCOL), *_WHERE, _REST)),
    b"\0\x32": Kind("return", (*_WHY, *_WHERE), error="code"),
    b"\0\x3c": Kind(
        "deliver", (_METHOD, *_text("consumer"), _TAG, Part("redelivered", 1, C.FLAGS), *_WHERE)
    ),
    b"\0\x47": Kind("get_ok", (_METHOD, _TAG, Part("redelivered", 1, C.FLAGS), *_WHERE, _REST)),
    b"\0\x50": Kind("ack", (_METHOD, _TAG, _REST)),
    b"\0\x78": Kind("nack", (_METHOD, _TAG, _REST), error="nack"),
}
_OTHER = Kind("method", (_METHOD, _REST))
_CLOSE = Kind("close", (*_WHY, _REST), error="code")
_ABOUT_NAMES = {  # methods with the name of a queue or an exchange, by class
    40: {10: "declare", 20: "delete", 30: "bind", 40: "unbind"},
    50: {10: "declare", 20: "bind", 30: "purge", 40: "delete", 50: "unbind"},
    60: {20: "consume", 70: "get"},
}


def _named_methods(class_: int) -> dict[bytes, Kind | Kinds]:
    return {code.to_bytes(2): Kind(verb, _NAMED) for code, verb in _ABOUT_NAMES[class_].items()}


_METHODS: dict[bytes, Kind | Kinds] = {
    b"\0\x0a": Kinds(9, {b"\0\x32": _CLOSE}, other=Kind("connection", (_METHOD, _REST))),
    b"\0\x14": Kinds(9, {b"\0\x28": _CLOSE}, other=Kind("channel", (_METHOD, _REST))),
    b"\0\x28": Kinds(9, _named_methods(40), other=_OTHER),
    b"\0\x32": Kinds(9, _named_methods(50), other=_OTHER),
    b"\0\x3c": Kinds(9, _BASIC | _named_methods(60), other=_OTHER),
}
_SIZE = (
    number("class", 2, C.TYPE),
    number("weight", 2, C.PROTOCOL),
    number("body_size", 8, C.LENGTH),
)
_FRAMES = Frames(
    first=b"\1\2\3\x08",
    length_at=3,
    length_adds=8,
    largest=1 << 27,
    parts=_HEAD,
    kinds=Kinds(
        0,
        {
            b"\1": Kinds(7, _METHODS, other=_OTHER),
            b"\2": Kind(
                "header", (*_SIZE, Part("properties", -1, C.PROTOCOL, inside=_properties_in))
            ),
            b"\3": Kind("body", (Part("body", -1),), piece=7),
            b"\x08": Kind("heartbeat"),
        },
    ),
    otherwise=Frames(
        first=b"A",
        length_size=0,
        length_adds=8,
        kinds=Kind("protocol", (Part("version", 8, C.PROTOCOL),)),
    ),
)

_GENERATED = re.compile(r"(?<=\.gen-)[\w-]+|(?<=amq\.rabbitmq\.reply-to\.)\S+")
_WORDS = frozenset({"channel", "method", "exchange", "routing_key", "name", "rest"})
_DECLARE_EXCHANGE = b"\0\x28\0\x0a"
_GET_EMPTY = b"\0\x3c\0\x48"
_VERBS = frozenset(verb for verbs in _ABOUT_NAMES.values() for verb in verbs.values())


class _Session(BaseSession):
    """Names each frame after the message, or the request, to which it belongs on its channel."""

    def __init__(self) -> None:
        self.contents: dict[tuple[Direction, bytes], str] = {}
        self.asked: dict[bytes, tuple[bytes, str, bool]] = {}
        """By channel: the method and the identity of the last request,
        and whether it was a passive declare.
        """

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Name a message after its exchange and routing key, or after its queue."""
        if message.kind in ("header", "body"):
            identity = self.contents.get((self.direction, text(message.fields[1])), message.kind)
            return Message(message.kind, message.size, message.layout, identity)
        kind, words = (
            message.kind,
            {field.name: text(field) for field in message.fields if field.name in _WORDS},
        )
        channel, error = words.get("channel", b""), message.error
        names = [
            words.get(name, b"").decode(errors="backslashreplace")
            for name in ("exchange", "routing_key", "name")
        ]
        identity = _GENERATED.sub("*", " ".join([kind.removesuffix("_ok"), *filter(None, names)]))
        fields, rest = message.fields, words.get("rest", b"")
        if "routing_key" in words:
            self.contents[self.direction, channel] = identity
            if _GENERATED.search(names[1]):
                fields = tuple(
                    one.with_class(C.ADDRESS) if one.name == "routing_key" else one
                    for one in fields
                )
        if kind in _VERBS:
            options = (
                rest[1 + sum(rest[:1]) :] if words["method"] == _DECLARE_EXCHANGE else rest
            )  # behind its type
            self.asked[channel] = (
                words["method"],
                identity,
                kind == "declare" and bool(sum(options[:1]) & 1),
            )
        elif kind in ("method", "close", "get_ok") and self.direction is Direction.DOWN:
            method, request, is_question = self.asked.pop(channel, (b"", identity, False))
            if kind == "method" or (
                kind == "close" and rest == method
            ):  # a close names the method that failed
                identity, error = request, "" if is_question and error == "404" else error
        is_empty = words.get("method") == _GET_EMPTY
        return msgspec.structs.replace(
            message, identity=identity, layout=fields, error=error, is_empty=is_empty
        )


# -- what the messages mean ------------------------------------------------------------------------

_CONTENT = ("header", "body")
_REQUESTS = {
    **dict.fromkeys(("publish", *_CONTENT), OperationKind.PUBLISH),
    **dict.fromkeys(("ack", "nack"), OperationKind.ACKNOWLEDGE),
    **dict.fromkeys(("delete", "purge", "unbind"), OperationKind.WRITE),
    "get": OperationKind.FETCH,
}
_UNNAMED_REQUESTS = {
    b"\0\x3c\0\x5a": OperationKind.ACKNOWLEDGE,  # basic.reject
    b"\0\x5a\0\x14": OperationKind.WRITE,  # tx.commit, which is about a channel, not a connection
}


def _operation(message: WholeMessage) -> WireOperation:
    if message.direction is Direction.DOWN:
        has_job = message.kind in ("deliver", "get_ok", *_CONTENT)
        is_delivery = has_job and not message.identity.startswith("return")
        return WireOperation(OperationKind.DELIVER if is_delivery else OperationKind.UNKNOWN)
    kind = _REQUESTS.get(message.kind) or _UNNAMED_REQUESTS.get(message.content_of("method"))
    return WireOperation(kind or OperationKind.SETUP)


def _part(message: WholeMessage) -> CallPart:
    """Return the place of a frame. A confirmation goes to the latest publication on its channel."""
    kinds = ("publish", *_CONTENT) if message.direction is Direction.UP else ("ack", "nack")
    name = "publish" if message.kind in kinds else message.identity
    key = (message.content_of("channel"), name)
    is_content = message.kind in _CONTENT
    return CallPart(key=key, begins=not is_content, continues=is_content)


WIRE = Framed(
    "amqp",
    _FRAMES,
    opening=rb"AMQP\0\0\x09\x01",
    setup=("protocol", "connection", "channel", "heartbeat"),
    session=_Session,
    identity="publish shop order.7",
    renamed={"properties": (*_PROPERTIES, "headers.NAME")},
    about=ProtocolInfo(
        schemes={"amqp": 5672, "amqps": 5671},
        usual=("body", "body"),
        readable="connect without TLS, on port 5672",
        remedy="AMQP has no checksum: use TLS (amqps://), or send a checksum with each message",
        role=ServerRole.BROKER,
        operation=_operation,
        part=_part,
    ),
)
