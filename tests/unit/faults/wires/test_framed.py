"""Declared protocols: what each part of a declaration means, and three third-party protocols."""

from __future__ import annotations

import struct
import zlib

import google_crc32c
import pytest

from straybit.testing import Connection, read_messages
from straybit_faults.proxy.reader import MAX_HELD, Reader, UnreadableError
from straybit_faults.wire import FieldClass as C
from straybit_faults.wire import Message
from straybit_faults.wires.framed import (
    MAX_FIELDS,
    WIRE,
    Checksum,
    Framed,
    Frames,
    Kind,
    Kinds,
    Part,
    Repeat,
    number,
)


def read(wire: Framed, up: bytes, down: bytes = b"") -> list[tuple[str, dict[str, bytes]]]:
    """Kind and fields of every message."""
    return [(one.kind, one.fields) for one in read_messages(wire, up, down)]


def lost(wire: Framed, stream: bytes) -> str:
    """Why the parser cannot read on."""
    with pytest.raises(UnreadableError) as error:
        Connection(wire).up.feed(stream)
    return str(error.value)


MYDB = Framed(
    "mydb",
    Frames(
        length_at=1,
        length_size=2,
        length_adds=0,
        little=True,
        parts=(
            number("kind", 1, C.TYPE),
            Part("length", 2, C.LENGTH),
            number("sum", 4, C.CHECKSUM),
        ),
        kinds=Kinds(0, {b"\1": Kind("put", (Part("body"),))}, other=Kind("other")),
    ),
    checksum=Checksum(3),
)


def test_a_frame_has_a_length_a_kind_parts_and_a_checksum() -> None:
    """A frame can have an inclusive little-endian length, a kind byte,
    and a checksum that can be recomputed.
    """
    frame = bytearray(b"\1\x0a\0\0\0\0\0abc")
    assert MYDB.reseal(frame)
    zeroed = bytes(frame[:3]) + bytes(4) + bytes(frame[7:])
    assert int.from_bytes(frame[3:7], "big") == google_crc32c.value(zeroed)
    (put, one), (other, two) = read(MYDB, bytes(frame) + b"\2\7\0....")
    assert (put, one["body"], other, two["sum"]) == ("put", b"abc", "other", b"....")
    assert MYDB.fields("put")[-2:] == (("sum", C.CHECKSUM, 32), ("body", C.PAYLOAD, None))


def test_the_older_checksum() -> None:
    """The `crc32` checksum matches zlib's."""
    wire = Framed("z", Frames(parts=(Part("all"),)), checksum=Checksum(4, "crc32"))
    frame = bytearray(b"\0\0\0\6....ab")
    assert wire.reseal(frame)
    assert int.from_bytes(frame[4:8], "big") == zlib.crc32(b"\0\0\0\6\0\0\0\0ab")


def test_only_what_places_fields_is_held_back() -> None:
    """A value passes as it comes when its length is known; a delimiter has to be seen."""
    parts = (Part("key", b"\0"), number("size", 4, C.LENGTH), Part("value", "size"))
    parser = Connection(Framed("kv", Frames(parts=(number("length", 4, C.LENGTH), *parts)))).up
    assert not parser.feed(b"\0\0\0\x6ek")
    assert parser.known == 0
    (message,) = parser.feed(b"ey\0\0\0\0\x64x")
    assert [(field.name, field.at, field.length) for field in message.fields] == [
        ("length", 0, 4),
        ("key", 4, 3),
        ("size", 8, 4),
        ("value", 12, 100),
    ]
    assert parser.known == 114
    assert not parser.feed(bytes(101))  # the rest of the value, and two bytes behind it


@pytest.mark.parametrize(
    ("parts", "frame", "why"),
    [
        ((Part("a", 3),), b"\0\0\0\2ab", "ends within its field a"),
        ((Part("a", b"\0"),), b"\0\0\0\2ab", "ends within"),
        ((number("n", 1), Part("a", "n")), b"\0\0\0\2\2a", "ends within its field a"),
        (
            (number("n", 1), Repeat("n", (Part("a{}", 1),))),
            b"\0\0\0\2\2a",
            "lacks one of its 2 repeated parts",
        ),
        ((Part("a", b"\0"),), b"\0\x30\0\0" + b"x" * MAX_HELD, "held back"),
    ],
)
def test_a_frame_that_contradicts_its_declaration_is_lost(
    parts: tuple[Part, ...], frame: bytes, why: str
) -> None:
    """A frame that contradicts its declaration is unreadable, and no field is guessed."""
    assert why in lost(Framed("x", Frames(parts=(Part("length", 4), *parts))), frame)


def test_invalid_lengths_and_types_are_unreadable() -> None:
    """A length beyond the largest frame, or an unknown type, makes the stream unreadable."""
    assert "16777216" in lost(WIRE, b"\xff\xff\xff\xff????")
    assert "type of a message" in lost(
        Framed("x", Frames(kinds=Kinds(4, {b"a": Kind("a")}))), b"\0\0\0\1b"
    )


def test_a_part_that_refers_to_nothing_is_refused() -> None:
    """A reference to an unknown part is refused when the wire is declared,
    not at the first frame.
    """
    with pytest.raises(ValueError, match="refers to 'sise'"):
        Framed("x", Frames(parts=(number("size", 4), Part("value", "sise"))))


def test_fields_have_a_limit() -> None:
    """The number of fields per frame is limited, and the next frame is read normally."""
    wire = Framed("x", Frames(parts=(Part("length", 4), Repeat(None, (Part("a{}", 1),)))))
    many, few = Connection(wire).up.feed(
        (2 * MAX_FIELDS).to_bytes(4, "big") + bytes(2 * MAX_FIELDS) + b"\0\0\0\1x"
    )
    assert isinstance(many, Message)
    assert isinstance(few, Message)
    assert (len(many.fields), len(few.fields)) == (MAX_FIELDS, 2)


SECTION = (
    Part("name{}", 40),
    number("ping_sent{}", 4),
    number("pong_received{}", 4),
    Part("ip{}", 46, C.ADDRESS),
    number("port{}", 2, C.ADDRESS),
    number("cport{}", 2, C.ADDRESS),
    number("flags{}", 2, C.FLAGS),
    Part("unused{}", 4),
)
GOSSIP = (Repeat("count", SECTION),)
BUS = Framed(
    "valkey-bus",
    Frames(
        length_at=4,
        length_adds=0,
        parts=(
            Part("signature", 4, C.PROTOCOL),
            number("length", 4, C.LENGTH),
            number("version", 2, C.PROTOCOL),
            number("port", 2, C.ADDRESS),
            number("type", 2, C.TYPE),
            number("count", 2, C.LENGTH),
            number("currentEpoch", 8),
            number("configEpoch", 8),
            number("offset", 8),
            Part("sender", 40),
            Part("slots", 2048),
            number("flags", 2, C.FLAGS, at=2250),
            Part("state", 4, C.FLAGS),
        ),
        kinds=Kinds(
            0,
            {
                b"RCmb": Kinds(
                    12,
                    {
                        b"\0\0": Kind("ping", GOSSIP),
                        b"\0\1": Kind("pong", GOSSIP),
                        b"\0\3": Kind("fail"),
                    },
                    other=Kind("other"),
                )
            },
        ),
    ),
)
"""The cluster bus of Valkey and Redis, as cluster_legacy.h lays it out."""


def test_the_cluster_bus_of_valkey() -> None:
    """Valkey's cluster bus can be declared:
    a signature, a late type, distant fields and counted sections.
    """
    sections = b"".join(name * 40 + bytes(64) for name in (b"a", b"b"))
    head = struct.pack(
        ">4sIHHHH3Q40s", b"RCmb", 2256 + len(sections), 1, 7000, 1, 2, 9, 3, 0, b"f" * 40
    )
    frame = head + bytes(2256 - len(head)) + sections
    ((kind, fields),) = read(BUS, frame)
    assert kind == "pong"
    assert (fields["currentEpoch"], fields["sender"]) == ((9).to_bytes(8, "big"), b"f" * 40)
    assert (fields["name1"], fields["name2"], len(fields["state"])) == (b"a" * 40, b"b" * 40, 4)
    assert "where the type" in lost(BUS, b"RCmx" + frame[4:])


ANSWER = Frames(length_size=0, length_adds=1, kinds=Kinds(0, {b"+": Kind("yes"), b"-": Kind("no")}))
CHAT = Framed(
    "chat",
    Frames(
        first=b"C",
        length_size=0,
        length_adds=5,
        kinds=Kind(
            "greeting",
            (Part("magic", 4, C.PROTOCOL), number("version", 1, C.PROTOCOL)),
            answer=ANSWER,
        ),
        otherwise=Frames(
            length_size=2,
            length_adds=2,
            parts=(number("length", 2, C.LENGTH), number("type", 1, C.TYPE)),
            kinds=Kinds(2, {b"o": Kind("open", (number("channel", 2),)), b"c": Kind("close")}),
        ),
    ),
    down=Frames(length_size=1, length_adds=1, parts=(number("length", 1, C.LENGTH), Part("text"))),
)


def test_a_first_packet_and_an_answer_of_their_own() -> None:
    """The caller's greeting has a fixed size, its answer is one byte,
    and then both sides go on differently.
    """
    kinds = [kind for kind, _ in read(CHAT, b"CHAT\1\0\3o\0\7\0\1c", b"+\2hi")]
    assert kinds == ["greeting", "open", "close", "yes", "frame"]
    assert set(CHAT.kinds) == {"greeting", "open", "close", "yes", "no", "frame"}


def test_a_length_with_all_bits_set_is_a_length_or_no_value() -> None:
    """One byte can say 255; a larger number means no value,
    unless the declaration says otherwise.
    """
    for size, nullable, length in ((1, None, 255), (1, True, 0), (2, None, 0), (2, False, 65_535)):
        sized = number("size", size, C.LENGTH, nullable=nullable)
        wire = Framed(
            "sized", Frames(parts=(number("length", 4), sized, Part("text", "size"), Part("rest")))
        )
        body = b"\xff" * size + b"x" * 65_535 + b"yz"
        ((_, fields),) = read(wire, len(body).to_bytes(4, "big") + body)
        assert len(fields["text"]) == length


def test_bit_0_of_a_number_is_its_least_significant_in_both_byte_orders() -> None:
    """Bit 0 of the number 1 is its set bit in both byte orders."""
    for little, data in ((True, b"\4\0\0\0\1\0\0\0"), (False, b"\0\0\0\4\0\0\0\1")):
        wire = Framed(
            "ordered", Frames(little=little, parts=(number("length", 4), number("price", 4)))
        )
        (message,) = Connection(wire).up.feed(data)
        assert isinstance(message, Message)
        price = message.field("price")
        assert price is not None
        byte, bit = price.locate(0)
        assert data[price.at + byte] >> bit & 1


def test_frames_that_begin_alike_have_their_own_fields():
    """A remembered layout is only used if all tags, lengths and delimiters are the same."""
    parts = (number("size", 1, at=2), Part("key", "size"), Part("word", b";"), Part("rest"))
    kinds = Kinds(1, {b"a": Kind("one", parts), b"b": Kind("other", parts)})
    wire = Framed("alike", Frames(length_size=1, length_adds=1, kinds=kinds))
    frames = [b"\7a\1kw;rr", b"\7a\1kw;ss", b"\7a\1kww;r", b"\7a\2kww;r", b"\7b\2kww;r"]
    assert read(wire, b"".join(frames)) == [read(wire, frame)[0] for frame in frames]


def test_a_parser_is_shown_at_once_what_it_needed_for_the_last_large_message():
    """A parser gets as many bytes as the last large message needed, to avoid rereading.

    A small one resets that.
    """
    shown = []

    class Parser:
        def read(self, data):
            shown.append(len(data))
            size = int.from_bytes(data[:4])
            return Message("frame", size, ()) if len(data) >= min(size, 5_000) else 5_000

    stream = b"".join(size.to_bytes(4).ljust(size) for size in (50_000, 50_000, 8, 8, 50_000))
    assert len([*Reader(WIRE, Parser(), 0).feed(memoryview(stream))]) == 5
    assert shown == [1_024, 10_000, 10_000, 10_000, 1_024, 1_024, 10_000]
