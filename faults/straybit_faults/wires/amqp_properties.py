"""Where the properties and headers of an AMQP message are (https://www.rabbitmq.com/amqp-0-9-1-errata); pure."""

from __future__ import annotations

from collections.abc import Iterator

from straybit_faults.numbers import Form
from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.header_names import header_class

PROPERTIES = (
    *("content_type", "content_encoding", "headers", "delivery_mode", "priority", "correlation_id", "reply_to"),
    *("expiration", "message_id", "timestamp", "type", "user_id", "app_id", "cluster_id"),
)
_SIZES = {"delivery_mode": 1, "priority": 1, "timestamp": 8}
_NUMBERS = {
    **{b"b": (1, Form.SIGNED), b"B": (1, Form.INTEGER), b"s": (2, Form.SIGNED), b"u": (2, Form.INTEGER)},
    **{b"I": (4, Form.SIGNED), b"i": (4, Form.INTEGER), b"l": (8, Form.SIGNED), b"L": (8, Form.SIGNED)},
    **{b"f": (4, Form.FLOAT), b"d": (8, Form.FLOAT)},
    **{b"T": (8, None), b"t": (1, None), b"D": (5, None), b"V": (0, None)},  # time, boolean, decimal, no value
}
"""Sizes of values in a table, and how those that are numbers are written."""


def properties_in(data: bytes) -> Iterator[Field]:
    """Yield the properties of a message, which exist only if a bit says so, and its headers."""
    flags, at = int.from_bytes(data[:2]), 2
    for place, name in enumerate(PROPERTIES):
        if flags >> (15 - place) & 1 and at < len(data):
            if name == "headers":
                size = int.from_bytes(data[at : at + 4])
                yield from _table(data, at + 4, at + 4 + size, "headers")
                at += 4 + size
                continue
            size = _SIZES.get(name, data[at])
            at += name not in _SIZES
            yield Field(name, at, size, FieldClass.PAYLOAD if name in ("expiration", "type") else FieldClass.PROTOCOL)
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
