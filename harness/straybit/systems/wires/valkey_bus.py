"""The wire `valkey-bus`: what the nodes of a Valkey or Redis cluster tell each other.

See `cluster_legacy.h`.
"""

from __future__ import annotations

from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, Repeat, number

_START = (
    *(
        Part("signature", 4, C.PROTOCOL),
        number("length", 4, C.LENGTH),
        number("version", 2, C.PROTOCOL),
    ),
    *(number("port", 2, C.ADDRESS), number("type", 2, C.TYPE), number("count", 2, C.LENGTH)),
)
_HEADER = (
    *(number("currentEpoch", 8), number("configEpoch", 8), number("offset", 8)),
    *(Part("sender", 40), Part("slots", 2048), Part("replicaof", 40), Part("ip", 46, C.ADDRESS)),
    number("extensions", 2, C.LENGTH),
    *(number("pport", 2, C.ADDRESS, at=2246), number("cport", 2, C.ADDRESS)),
    *(number("flags", 2, C.FLAGS), number("state", 1, C.FLAGS), Part("mflags", 3, C.FLAGS)),
)
_NODE = (
    *(
        Part("gossip{}.name", 40),
        number("gossip{}.ping_sent", 4),
        number("gossip{}.pong_received", 4),
    ),
    *(Part("gossip{}.ip", 46, C.ADDRESS), number("gossip{}.port", 2, C.ADDRESS)),
    *(number("gossip{}.cport", 2, C.ADDRESS), number("gossip{}.flags", 2, C.FLAGS)),
    *(number("gossip{}.pport", 2, C.ADDRESS), Part("gossip{}.unused", 2, C.PROTOCOL)),
)
_EXTENSION = (
    *(number("extension.length", 4, C.LENGTH), number("extension.type", 2, C.TYPE)),
    *(Part("extension.unused", 2, C.PROTOCOL), Part("extension")),
)
_GOSSIP = (*_HEADER, Repeat("count", _NODE), *_EXTENSION)
_PUBLISHED = (
    *(number("channel.length", 4, C.LENGTH), number("message.length", 4, C.LENGTH)),
    *(Part("channel", "channel.length"), Part("message", "message.length")),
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

WIRE = Framed("valkey-bus", Frames(length_at=4, length_adds=0, kinds=_TAGS, parts=_START))
