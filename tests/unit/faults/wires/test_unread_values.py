"""Binary arrays of PostgreSQL, and the values that reports must list as unread."""

from __future__ import annotations

import struct

import pytest
from test_database_values import BINARY, NUMERIC, TEXT, bind, described, parse
from test_postgres import packet, row
from test_websocket import BID, MASK, PING, REQUEST, accept, frame

from straybit.engine.capture.messages import Capture, TrafficReader
from straybit.engine.capture.unread import unread_in
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values import LARGEST, about_wire, ranked_flips
from straybit_faults.wire import Direction

INTERVAL, ENUM = 1186, 16_400


def captured(wire: str, *talk: bytes) -> Capture:
    """Return a conversation as a check records it."""
    sides = {b">": Direction.UP, b"<": Direction.DOWN}
    events = [
        TrafficEvent(
            seq=number,
            t=number,
            proxy="app:db",
            connection=0,
            event="data",
            direction=sides[piece[:1]],
            data=piece[1:],
        )
        for number, piece in enumerate(talk)
    ]
    return TrafficReader({"app:db": wire}).read(events)


def reasons(capture: Capture) -> list[str]:
    """Return the lines that a report has for unread traffic."""
    return [str(unread) for unread in unread_in([capture])]


def array(oid: int, *elements: bytes | None, sizes: tuple[int, ...] = ()) -> bytes:
    """Return an array in binary format."""
    sizes = sizes or (len(elements),)
    head = struct.pack(">III", len(sizes), None in elements, oid)
    return head + b"".join(struct.pack(">II", size, 1) for size in sizes) + row(*elements)[7:]


def inserted(oid: int, content: bytes, format_: int = BINARY) -> Capture:
    """Return the insertion of one parameter."""
    prepare = parse(b"INSERT INTO item (prices) VALUES ($1)", oid)
    return captured("postgres", prepare, bind(content, formats=(format_,)))


@pytest.mark.parametrize(
    ("oid", "element", "text"),
    [
        (1700, NUMERIC, "19.99"),
        (701, struct.pack(">d", 19.99), "19.99"),
        (23, struct.pack(">i", -1999), "-1999"),
        (1082, bytes(4), "2000-01-01"),
        (2950, bytes(16), "00000000-0000-0000-0000-000000000000"),
        (3802, b"\x0119.99", "19.99"),
        (25, b"apple", "apple"),
        (ENUM, b"paid", "paid"),
    ],
)
def test_each_element_of_an_array_is_a_value(oid: int, element: bytes, text: str) -> None:
    """NULLs are skipped, in any number of dimensions, even if the array's own type is unknown."""
    capture = inserted(0, array(oid, element, None, None, element, sizes=(2, 2)))
    leaves = capture.messages[1].leaves
    assert [(leaf.name, leaf.former, leaf.text) for leaf in leaves] == [
        ("prices", "param1", text)
    ] * 2
    assert reasons(capture) == []


def test_a_flip_in_an_array_changes_one_element() -> None:
    """The finding shows two numbers, and the receiver finds the second."""

    def reply(content: bytes):
        answer = b"<" + described(1231, format_=BINARY) + row(content)
        return captured("postgres", b">" + packet(b"Q", b"FETCH c\0"), answer).messages[-1]

    content = bytearray(array(1700, NUMERIC, NUMERIC))
    message = reply(bytes(content))
    flip = ranked_flips(message, message.leaves[1])[0]
    content[flip.bit // 8] ^= 1 << flip.bit % 8
    assert (flip.was, flip.became) == ("19.99", "147.99")
    assert [leaf.text for leaf in reply(bytes(content)).leaves] == ["19.99", "147.99"]


@pytest.mark.parametrize(
    ("oid", "content", "name"),
    [
        (INTERVAL, bytes(16), "PostgreSQL's type 1186"),
        (600, struct.pack(">2d", 19.99, 19.99), "PostgreSQL's type 600"),
        (1187, array(INTERVAL, bytes(16)), "PostgreSQL's type 1186"),
        (1007, array(23, bytes(4), sizes=(1 << 31,)), "PostgreSQL's type 1007"),
        (0, struct.pack(">d", 19.99), "an unknown type"),
    ],
    ids=["interval", "point", "array of intervals", "invalid array", "undescribed"],
)
def test_an_unknown_binary_type_is_unread(oid: int, content: bytes, name: str) -> None:
    """The report names the type and what helps."""
    assert reasons(inserted(oid, content)) == [
        f"app:db: a value could not be read (it has {name} in binary format); cast it to text"
    ]


@pytest.mark.parametrize(
    ("oid", "content", "format_"),
    [
        (16, b"\1", BINARY),
        (17, array(23, bytes(4)), BINARY),
        (ENUM, b"paid", BINARY),
        (1007, struct.pack(">III", 0, 0, 23), BINARY),
        (INTERVAL, b"1 day", TEXT),
        (25, "Käse".encode("latin-1"), TEXT),
    ],
    ids=["boolean", "bytea", "enum", "empty array", "interval as text", "Latin-1"],
)
def test_values_that_hide_nothing_are_not_unread(oid: int, content: bytes, format_: int) -> None:
    """Each is one value, as it was sent."""
    capture = inserted(oid, content, format_)
    assert reasons(capture) == []
    assert [leaf.length for leaf in capture.messages[1].leaves] == [len(content)]


@pytest.mark.parametrize(
    ("oid", "content"),
    [(1007, array(23, *[bytes(4)] * (LARGEST // 8))), (25, b"a " * LARGEST)],
    ids=["array", "text"],
)
def test_the_end_of_a_long_value_is_unread(oid: int, content: bytes) -> None:
    """The limit also holds in a message that was recorded in full."""
    (reason,) = reasons(inserted(oid, content))
    assert "first 64 KiB" in reason


def test_binary_copy_is_unread() -> None:
    """COPY in text format is read."""
    copy = b">" + packet(b"Q", b"COPY item FROM STDIN\0"), b"<" + packet(b"G", b"\1", 0)
    binary = b">" + packet(b"d", b"PGCOPY\n\xff\r\n\0", bytes(8), row(NUMERIC)[5:])
    (reason,) = reasons(captured("postgres", *copy, binary))
    assert "binary data of COPY" in reason
    assert reasons(captured("postgres", *copy, b">" + packet(b"d", b"19.99\n"))) == []


@pytest.mark.parametrize(("side", "mask"), [(b">", MASK), (b"<", b"")])
def test_a_fragmented_websocket_message_is_unread(side: bytes, mask: bytes) -> None:
    """A value may span two fragments, unless the second is empty."""

    def fragmented(cut: int) -> list[str]:
        frames = frame(0x01, BID[:cut], mask), frame(PING, b"", mask), frame(0x80, BID[cut:], mask)
        return reasons(captured("http1", REQUEST, accept(), side + b"".join(frames)))

    assert fragmented(BID.index(b".99")) == [
        "app:db: a value could not be read (a WebSocket message is split into several frames); "
        "send it in one frame"
    ]
    assert fragmented(len(BID)) == []


def test_advice_for_a_websocket_names_no_header_of_http() -> None:
    """Frames have no headers. The advice for the whole wire must fit them, too."""
    about = about_wire("http1")
    for remedy in (about.remedy, about.remedy_for("frame")):
        assert "wss" in remedy
        assert "Content-MD5" not in remedy
    assert "Content-MD5" in about.remedy_for("request")
