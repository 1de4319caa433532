"""The wire `valkey-bus`: the messages between the nodes of a Valkey or Redis cluster.

See `cluster_legacy.h`.
"""

from __future__ import annotations

from straybit_faults.wire import FieldClass
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, Repeat, number

_START = (
    Part("signature", 4, FieldClass.PROTOCOL),
    number("length", 4, FieldClass.LENGTH),
    number("version", 2, FieldClass.PROTOCOL),
    number("port", 2, FieldClass.ADDRESS),
    number("type", 2, FieldClass.TYPE),
    number("count", 2, FieldClass.LENGTH),
)
_HEADER = (
    number("currentEpoch", 8),
    number("configEpoch", 8),
    number("offset", 8),
    Part("sender", 40),
    Part("slots", 2048),
    Part("replicaof", 40),
    Part("ip", 46, FieldClass.ADDRESS),
    number("extensions", 2, FieldClass.LENGTH),
    number("pport", 2, FieldClass.ADDRESS, at=2246),
    number("cport", 2, FieldClass.ADDRESS),
    number("flags", 2, FieldClass.FLAGS),
    number("state", 1, FieldClass.FLAGS),
    Part("mflags", 3, FieldClass.FLAGS),
)
_NODE = (
    Part("gossip{}.name", 40),
    number("gossip{}.ping_sent", 4),
    number("gossip{}.pong_received", 4),
    Part("gossip{}.ip", 46, FieldClass.ADDRESS),
    number("gossip{}.port", 2, FieldClass.ADDRESS),
    number("gossip{}.cport", 2, FieldClass.ADDRESS),
    number("gossip{}.flags", 2, FieldClass.FLAGS),
    number("gossip{}.pport", 2, FieldClass.ADDRESS),
    Part("gossip{}.unused", 2, FieldClass.PROTOCOL),
)
_EXTENSION = (
    number("extension.length", 4, FieldClass.LENGTH),
    number("extension.type", 2, FieldClass.TYPE),
    Part("extension.unused", 2, FieldClass.PROTOCOL),
    Part("extension"),
)
_GOSSIP = (*_HEADER, Repeat("count", _NODE), *_EXTENSION)
_PUBLISHED = (
    number("channel.length", 4, FieldClass.LENGTH),
    number("message.length", 4, FieldClass.LENGTH),
    Part("channel", "channel.length"),
    Part("message", "message.length"),
)
_LIGHT = 0x8000
"""Marks a message without the long header, since Valkey 8."""

_KINDS = {
    0: Kind("ping", _GOSSIP),
    1: Kind("pong", _GOSSIP),
    2: Kind("meet", _GOSSIP),
    3: Kind("fail", (*_HEADER, Part("node", 40))),
    4: Kind("publish", (*_HEADER, *_PUBLISHED)),
    4 | _LIGHT: Kind("publish", _PUBLISHED),
    5: Kind("auth_request", _HEADER),
    6: Kind("auth_ack", _HEADER),
    7: Kind(
        "update",
        (*_HEADER, number("node.configEpoch", 8), Part("node", 40), Part("node.slots", 2048)),
    ),
    8: Kind("mfstart", _HEADER),
}
_TAGS = Kinds(12, {tag.to_bytes(2): kind for tag, kind in _KINDS.items()}, other=Kind("other"))

WIRE = Framed(
    "valkey-bus", Frames(length_at=4, length_adds=0, kinds=_TAGS, parts=_START), opening=b"RCmb"
)
