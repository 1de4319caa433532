"""One fuzz target for each reader of values. A target takes any bytes, and raises only for a defect.

Where a reader needs a choice, such as the name of a layer, the first byte makes it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from straybit_faults.about import WholeMessage, clip_fields
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.proxy.tls.openings import has_begun_tls, read_hello
from straybit_faults.values import about_wire, leaf_at, plausible_bits, ranked_flips, values_in
from straybit_faults.values.binary_containers import binary_members, protobuf_members
from straybit_faults.values.flips import message_bit
from straybit_faults.values.layers import locate, unpack
from straybit_faults.values.leaf import MAX_UNPACKED, LayerStep, LimitError, Member
from straybit_faults.values.pickles import pickle_members
from straybit_faults.values.places import ValueAim, all_leaves
from straybit_faults.values.scalars import SCALARS
from straybit_faults.values.text import ESCAPES, escaped_offset, plausible_text_bits, unescape
from straybit_faults.values.text_containers import multipart_members, text_members
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wires import find_wire
from straybit_faults.wires.sql import abridge, abridge_main, data_in_sql
from straybit_faults.wires.sql_names import name_parameters

LAYERS = ("base64", "mask", "gzip", "zlib", "deflate", "deflate-stream", "br", "zstd", "lzw")
LAYERS += ("snappy", "lz4")
ENCODINGS = ("", "br", "deflate", "protobuf", "mask", "mask deflate-stream", *SCALARS)
EXTENSIONS = (
    b"",
    b"permessage-deflate",
    b"permessage-deflate; client_no_context_takeover; server_max_window_bits=9",
    b"x-other",
)
MASK = b"\x01\x82\x43\xc4"
NEXT_TURN = b"<=>"
"""Separates what the client sends from what the server sends, in turns."""


def choose(options: Sequence, data: bytes) -> tuple:
    """Return the option that the first byte chooses, and the other bytes."""
    return options[int.from_bytes(data[:1]) % len(options)], data[1:]


def check_members(data: bytes, members: Iterable[Member] | None) -> None:
    for member in members or ():
        assert 0 <= member.at <= member.at + member.length <= len(data), member


def check_bits(data: bytes, bits: Iterable[int]) -> None:
    assert all(0 <= bit < 8 * len(data) for bit in bits)


def text_containers(data: bytes) -> None:
    with suppress(LimitError):
        check_members(data, multipart_members(data))
        check_members(data, text_members(data))


def binary_containers(data: bytes) -> None:
    check_members(data, protobuf_members(data))
    with suppress(LimitError):
        check_members(data, binary_members(data) if data else None)


def pickles(data: bytes) -> None:
    with suppress(LimitError):
        check_members(data, pickle_members(data))


def layers(data: bytes) -> None:
    layer, packed = choose(LAYERS, data)
    step = LayerStep(layer, 0, len(packed), MASK if layer == "mask" else b"")
    try:
        size = len(unpack(step, packed).content)
    except ValueError:
        return
    assert size <= MAX_UNPACKED
    start, stop = locate(step, packed, size // 2, size)
    assert 0 <= start <= stop <= len(packed)


def scalars(data: bytes) -> None:
    encoding, content = choose(list(SCALARS), data)
    try:
        SCALARS[encoding].read(content)
    except ValueError:
        return
    list(SCALARS[encoding].bits(content))


def escapes(data: bytes) -> None:
    check_bits(data, plausible_text_bits(data))
    for kind in ESCAPES:
        size = len(unescape(kind, data))
        assert 0 <= escaped_offset(kind, data, size) <= len(data)


def as_body(data: bytes) -> WholeMessage:
    encoding, content = choose(ENCODINGS, data)
    context = MASK if encoding.startswith("mask") else b""
    field = Field("body", 0, len(content), encoding=encoding, context=context)
    return WholeMessage(
        direction=Direction.UP, kind="request", identity="", data=content, fields=(field,)
    )


def check_leaves(wire: str, message: WholeMessage) -> None:
    for leaf in values_in(wire, message):
        assert 0 <= leaf.at < len(message.data), leaf
        assert leaf.bytes_in(message.data), leaf
    list(about_wire(wire).unread(message))


def tree(data: bytes) -> None:
    check_leaves("http1", as_body(data))


def flips(data: bytes) -> None:
    message = as_body(data)
    for leaf in list(values_in("http1", message))[-1:]:
        if not leaf.steps:  # behind a layer, `ranked_flips` does the same search
            list(plausible_bits(message, leaf))
        for flip in ranked_flips(message, leaf)[:1]:
            check_bits(message.data, [message_bit(message.fields[0], flip.bit)])
            leaf_at("http1", message, "body", flip.bit)


def places(data: bytes) -> None:
    message = as_body(data)
    leaves = all_leaves("http1", message)
    aims = [ValueAim(word=1), ValueAim(start=3), ValueAim(equals="19.99", skip=[0])]
    aims += [ValueAim(equals=text) for leaf in leaves[:1] for text in leaf.text.split()[:2]]
    for aim in aims:
        for match in aim.select(message.data, leaves):
            assert 0 <= match.leaf.at <= len(message.data)


def read_turns(wire_name: str, turns: Sequence[bytes]) -> Iterator[WholeMessage]:
    """Yield the messages of a conversation that the client begins. The last may be cut off."""
    wire = find_wire(wire_name)
    conversation = wire.open()
    readers = Reader(wire, conversation.up, 0), Reader(wire, conversation.down, 0)
    streams = bytearray(), bytearray()
    for number, turn in enumerate(turns):
        side = number % 2
        streams[side].extend(turn)
        try:
            found = list(readers[side].feed(memoryview(turn)))
        except UnreadableError as error:
            if str(error).startswith("the wire failed"):  # it raised something but ValueError
                raise
            return
        for at, message in found:
            if isinstance(message, Message):
                data = bytes(streams[side][at:][: message.size])
                yield WholeMessage(
                    direction=(Direction.UP, Direction.DOWN)[side],
                    kind=message.kind,
                    identity=message.identity or message.kind,
                    data=data,
                    fields=tuple(clip_fields(message.fields, len(data))),
                )


def conversation_target(wire: str):
    def target(data: bytes) -> None:
        protocol = about_wire(wire)
        read_effect = protocol.effects() if protocol.effects else lambda _: None
        for message in read_turns(wire, data.split(NEXT_TURN)):
            check_leaves(wire, message)
            protocol.operation(message)
            protocol.redelivery_s(message)
            list(protocol.advertised(message))
            read_effect(message)
            find_wire(wire).reseal(bytearray(message.data))

    return target


def websocket(data: bytes) -> None:
    extensions, frames = choose(EXTENSIONS, data)
    request = b"GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n"
    reply = b"HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nSec-WebSocket-Extensions: %s\r\n\r\n"
    for message in read_turns("http1", [request, reply % extensions, *frames.split(NEXT_TURN)]):
        check_leaves("http1", message)
        about_wire("http1").error(message)


def memberlist_packets(data: bytes) -> None:
    wire = find_wire("memberlist")
    wire.recognises_datagram(data)
    wire.reseal(bytearray(data))
    try:
        packet = wire.open_datagram().up.read(data)
    except ValueError:
        return
    message = WholeMessage(
        direction=Direction.UP, kind=packet.kind, identity="", data=data, fields=packet.fields
    )
    check_leaves("memberlist", message)


def sql(data: bytes) -> None:
    abridge(data)
    abridge_main(data)
    fields = (Field("sql", 0, len(data)),)
    query = WholeMessage(
        direction=Direction.UP, kind="query", identity="", data=data, fields=fields
    )
    for standard in (True, False):
        name_parameters(data, standard=standard)
        for value in data_in_sql(query, standard=standard):
            assert 0 <= value.at <= value.at + value.length <= len(data)


def tls_hello(data: bytes) -> None:
    has_begun_tls(data[:8], data[8:16])
    try:
        hello = read_hello(data)
    except ValueError:
        return
    assert read_hello(data[: len(data) // 2]) in (None, hello)


TARGETS = {
    "tls_hello": tls_hello,
    "text_containers": text_containers,
    "binary_containers": binary_containers,
    "pickles": pickles,
    "layers": layers,
    "scalars": scalars,
    "escapes": escapes,
    "tree": tree,
    "flips": flips,
    "places": places,
    "websocket": websocket,
    "sql": sql,
    "postgres": conversation_target("postgres"),
    "mysql": conversation_target("mysql"),
    "mongodb": conversation_target("mongodb"),
    "resp": conversation_target("resp"),
    "kafka": conversation_target("kafka"),
    "smtp": conversation_target("smtp"),
    "sqs": conversation_target("http1"),
    "memberlist": conversation_target("memberlist"),
    "memberlist_packets": memberlist_packets,
}
