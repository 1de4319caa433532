"""Wires that were written for 0.1: by declaration, and in code with `feed` and `hold`."""

import random

import pytest

from straybit.testing import check_wire, read_messages
from straybit_faults.aim import check_aim
from straybit_faults.wire import Direction
from straybit_faults.wires import add_wire, find_wire, registry

DECLARED = """
from straybit_faults.wire import FieldClass
from straybit_faults.wires.framed import Checksum, Framed, Part

WIRE = Framed(
    name="declared",
    length_at=1,
    length_size=2,
    length_adds=0,
    little=True,
    kind_at=0,
    kind_names={1: "put", 2: "get"},
    parts=(
        Part("kind", 0, 1, FieldClass.TYPE, number=True),
        Part("length", 1, size=2, cls=FieldClass.LENGTH),
        Part("sum", at=3, size=4, cls=FieldClass.CHECKSUM, number=True),
        Part("body", 7),
    ),
    checksum=Checksum(3, "crc32c"),
)
"""

CODED = """
from straybit_faults.wire import End, Event, Field, FieldClass, Lost, Message, Part

class Sized:
    "A line with a name and a size, then the body. A size of * means chunks, the last of which is empty."

    def __init__(self, kind):
        self.kind, self.fed, self.head, self.body, self.chunks = kind, 0, b"", 0, None
        self.lost = False

    @property
    def hold(self):
        return self.fed - len(self.head)

    def feed(self, data):
        events = []
        for byte in bytes(data):
            self.fed += 1
            if self.body:
                self.body -= 1
                if self.chunks is not None:
                    events.append(Part("body", start=self.chunks, at=self.fed - 1, length=1))
                    self.chunks += 1
            elif not self.lost:
                self.head += bytes([byte])
                if byte == 10:
                    self.line(events)
        return events

    def line(self, events):
        head, self.head = self.head, b""
        begin = self.fed - len(head)
        if self.chunks is not None:
            self.body = int(head)
            if not self.body:
                self.chunks = None
                events.append(End(self.fed))
            return
        words = head.split()
        if len(words) != 3:
            self.lost = True
            events.append(Lost(begin, "a line without a size"))
            return
        verb, key, size = words
        name = Field("key", begin + len(verb) + 1, len(key), FieldClass.TYPE)
        if size == b"*":
            self.chunks = 0
            events.append(Message(self.kind, begin, None, (name, Field("body", self.fed, None)), identity=key.decode()))
        else:
            self.body = int(size)
            body = Field("body", self.fed, self.body)
            end = self.fed + self.body
            events.append(Message(self.kind, begin, end=end, fields=(name, body), identity=key.decode()))

class Talk:
    def __init__(self):
        self.up, self.down = Sized("command"), Sized("answer")

class Wire:
    name = "coded"
    kinds = ("command", "answer")

    def open(self):
        return Talk()

    def reseal(self, message):
        return False

    def fields(self, kind):
        return (("key", FieldClass.TYPE, None), ("body", FieldClass.PAYLOAD, None))

WIRE = Wire()
"""


@pytest.fixture(autouse=True)
def _forget_wires(monkeypatch):
    """Keep the wires of these tests from leaking into other tests."""
    monkeypatch.setattr(registry, "_given", {})
    monkeypatch.setattr(registry, "_places", {})
    yield
    registry.find_wire.cache_clear()


@pytest.fixture
def declared(pytester):
    pytester.makepyfile(declared_wire=DECLARED)
    pytester.syspathinsert()
    return add_wire("declared_wire:WIRE")


@pytest.fixture
def coded(pytester):
    pytester.makepyfile(coded_wire=CODED)
    pytester.syspathinsert()
    return add_wire("coded_wire:WIRE")


def frame(kind, body):
    return bytes([kind]) + (7 + len(body)).to_bytes(2, "little") + b"\0\0\0\0" + body


def test_a_declaration_with_fixed_positions_is_read(declared):
    """Every part is where it was declared, and the checksum can be corrected."""
    sample = frame(1, b"apple") + frame(2, b"") + frame(9, b"x")
    put, get, other = read_messages(declared, sample)
    assert (put.kind, put.fields["body"], put.fields["length"], put.fields["kind"]) == (
        "put",
        b"apple",
        b"\x0c\0",
        b"\1",
    )
    assert (get.kind, "body" in get.fields, other.kind) == ("get", False, "frame")
    check_wire(declared, sample)
    check_aim(find_wire("declared"), Direction.UP, "put", field="kind", bits=[7], repair=True)
    message = bytearray(frame(1, b"apple"))
    assert declared.reseal(message)
    assert message[3:7] != b"\0\0\0\0"
    with pytest.raises(ValueError, match="a frame of 2 bytes, where 3..16777216 can be"):
        declared.open().up.read(b"\1\2\0")


SAMPLE = b"PUT a 5\nhello" + b"PUT b *\n3\nabc0\n" + b"GET c 0\n"


def test_a_parser_with_feed_and_hold_is_read(coded):
    """A parser with `feed` and `hold` gives the same fields for any cuts,
    and a reason if it gives up.
    """
    short, chunked, empty = read_messages(coded, SAMPLE)
    assert (short.kind, short.identity, short.fields["key"], short.fields["body"]) == (
        "command",
        "a",
        b"a",
        b"hello",
    )
    assert (chunked.identity, "body" in chunked.fields, empty.identity) == ("b", False, "c")
    check_wire(coded, SAMPLE, b"OK a 2\nno")
    with pytest.raises(ValueError, match="a line without a size"):
        coded.open().up.read(b"nonsense\n")
    check_aim(
        coded, Direction.DOWN, "answer", identity="a*", field="whatever"
    )  # it does not claim to list all fields


def test_long_messages_are_followed_to_their_end(coded):
    """Long messages are followed to their end, although the proxy sees only a part at a time."""
    from straybit_faults.proxy.reader import Reader
    from straybit_faults.wire import Message, Part

    body = random.Random(0).randbytes(50_000)
    stream = b"PUT a 50000\n" + body + b"PUT b *\n50000\n" + body + b"0\n"
    reader = Reader(coded, coded.open().up, 0)
    found = [
        one for at in range(0, len(stream), 999) for one in _feed(reader, stream[at : at + 999])
    ]
    first, second = (start for start, one in found if isinstance(one, Message))
    assert (first, second) == (0, 50_012)
    parts = [
        (at + one.at, one.length)
        for at, one in found
        if isinstance(one, Part) and one.field == "body"
    ]
    for is_second in (False, True):
        assert (
            b"".join(stream[at : at + size] for at, size in parts if (at >= second) == is_second)
            == body
        )
    assert reader.at == len(stream)


def _feed(reader, data):
    return [] if reader.skip(len(data)) else list(reader.feed(memoryview(data)))


def test_a_wire_that_cannot_load_does_not_stop_the_list(monkeypatch, capsys):
    """A wire that cannot be loaded is reported, and the others are still listed."""
    from importlib.metadata import EntryPoint

    from click.testing import CliRunner

    from straybit.cli.list import command

    installed = {
        **registry._installed(),
        "broken": EntryPoint("broken", "nowhere:WIRE", registry.GROUP),
    }
    monkeypatch.setattr(registry, "_installed", lambda: installed)
    for what in ("messages", "fields"):
        done = CliRunner().invoke(command, [what, "--json"])
        assert done.exit_code == 0
        assert (
            "broken is left out: wire 'nowhere:WIRE' cannot be loaded: No module named 'nowhere'"
            in done.stderr
        )
        assert '"http1"' in done.stdout
