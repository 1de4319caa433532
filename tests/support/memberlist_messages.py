"""Builds messages of memberlist, without using the wire."""

from __future__ import annotations

import hashlib
import zlib

import msgpack

LOOPBACK = bytes([127, 0, 0, 1])


def pack(**values: object) -> bytes:
    """Return a map in the old msgpack that memberlist writes, which has no binary type."""
    return msgpack.packb(dict(sorted(values.items())), use_bin_type=False)


def lzw(content: bytes) -> bytes:
    """Compress, and start with a new table whenever one is full."""
    codes = [(256, 9)]
    table: dict[bytes, int] = {}
    word = content[:1]
    for byte in content[1:]:
        longer = word + bytes([byte])
        if longer in table:
            word = longer
            continue
        codes.append((table.get(word, word[0]), (257 + len(table)).bit_length()))
        table[longer] = 258 + len(table)
        if table[longer] == 4095:
            codes.append((256, 12))
            table.clear()
        word = longer[-1:]
    codes.append((table.get(word, word[0]), (257 + len(table)).bit_length()))
    codes.append((257, (258 + len(table)).bit_length()))
    bits = "".join(f"{code:0{width}b}" for code, width in reversed(codes))
    return int(bits, 2).to_bytes(-(-len(bits) // 8), "little")


def compressed(message: bytes) -> bytes:
    return b"\x09" + pack(Algo=0, Buf=lzw(message))


def with_crc(message: bytes) -> bytes:
    return b"\x0c" + zlib.crc32(message).to_bytes(4) + message


def labelled(message: bytes) -> bytes:
    return b"\xf4\x04prod" + message


def compound(*messages: bytes) -> bytes:
    lengths = b"".join(len(message).to_bytes(2) for message in messages)
    return bytes([7, len(messages)]) + lengths + b"".join(messages)


def over_dskit(packet: bytes) -> bytes:
    return b"\x01\x0e127.0.0.1:7946" + packet + hashlib.md5(packet).digest()


def node(role: str = "storage", **values: object) -> bytes:
    meta = b"\xff" + pack(role=role)
    return pack(Addr=LOOPBACK, Port=7946, Incarnation=3, Meta=meta, Vsn=bytes(6), **values)


def alive(name: str = "gossip-3", role: str = "storage") -> bytes:
    return b"\x04" + node(role, Node=name)


def push_pull(role: str = "storage", state: bytes = b"\x02" + pack(LTime=5)) -> bytes:
    nodes = node(role, Name="gossip-1", State=0) + node("web", Name="gossip-2", State=2)
    return b"\x06" + pack(Nodes=2, UserStateLen=len(state), Join=False) + nodes + state


PING = b"\x00" + pack(SeqNo=300, Node="gossip-2", SourceAddr=LOOPBACK, SourceNode="gossip-1")
INDIRECT_PING = b"\x01" + pack(SeqNo=7, Target=LOOPBACK, Port=7946, Node="gossip-3", Nack=True)
ACK = b"\x02" + pack(SeqNo=300, Payload=b"\x01" + pack(Vec=[0.5, -1, -300], Height=None))
SUSPECT = b"\x03" + pack(Incarnation=3, Node="gossip-3", From="gossip-1")
DEAD = b"\x05" + SUSPECT[1:]
EVENT = b"\x08\x03" + pack(LTime=4, Name="deploy", Payload=b"v17")
NACK = b"\x0b" + pack(SeqNo=7)
ERROR = b"\x0d" + pack(Error="no key")
STREAMED_USER = b"\x08" + pack(UserMsgLen=5) + b"hello"
ENCRYPTED = b"\x01" + bytes(range(100, 160))
STREAMED_ENCRYPTED = b"\x0a" + len(ENCRYPTED).to_bytes(4) + ENCRYPTED

PACKETS = [
    PING,
    ACK,
    with_crc(EVENT),
    labelled(with_crc(compound(INDIRECT_PING, NACK, SUSPECT, DEAD, alive()))),
    compressed(compound(PING, alive())),
]
EXCHANGES = {
    "push-pull": (push_pull(), push_pull()),
    "compressed": (labelled(compressed(push_pull())), compressed(ERROR)),
    "ping": (PING, ACK),
    "user": (STREAMED_USER, b""),
    "encrypted": (STREAMED_ENCRYPTED, STREAMED_ENCRYPTED),
    "dskit stream": (b"\x02" + labelled(compressed(PING)), compressed(ACK)),
    "dskit packet": (over_dskit(labelled(with_crc(compound(PING, alive())))), b""),
}
