"""Helpers for tests of your own wires and targets.

`check_wire` tests a wire, and `read_messages` returns the messages that it finds in a sample.
`check_target` starts a target, and checks that trials can rely on it.
"""

from __future__ import annotations

import random
import warnings
from collections.abc import Iterable, Iterator

import msgspec

from straybit.compat.modules import finder_of
from straybit.target import Answer, System, Target
from straybit.targets.effects import find_unreported
from straybit.targets.start import start_fork_server, start_target
from straybit.trial.guard import Guard
from straybit_faults.aim import check_aim
from straybit_faults.flip import Flip, Link, OffsetAim
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.wire import Direction, Message, Parser, Part, Wire

__all__ = [
    "Connection",
    "ReadMessage",
    "Stream",
    "UnreadableError",
    "check_target",
    "check_wire",
    "read_messages",
]

RANDOM_CUTS = 100
"""Times that `check_wire` cuts a sample into random pieces, and into random noise."""
MAX_PLACES = 1_000
"""Places of a sample at which it is cut, or damaged, one at a time."""

__getattr__ = finder_of(__name__)


class Stream:
    """One direction of a connection, read as the proxy reads it."""

    def __init__(self, wire: Wire, parser: Parser) -> None:
        self._reader = Reader(wire, parser, 0)

    @property
    def known(self) -> int:
        """Number of bytes that belong to messages found so far.

        The proxy holds back those behind them.
        """
        return self._reader.at

    def feed(self, data: bytes) -> list[Message | Part]:
        """Return what begins in the next bytes.

        Raises UnreadableError if the wire cannot read them.
        """
        return [found for _, found in self.feed_at(data)]

    def feed_at(self, data: bytes) -> list[tuple[int, Message | Part]]:
        """Return the same, each with its offset in the stream."""
        return list(self._reader.feed(memoryview(data)))


class Connection:
    """A new connection: `up` is what the client sends, `down` what the server sends."""

    def __init__(self, wire: Wire) -> None:
        conversation = wire.open()
        self.up = Stream(wire, conversation.up)
        self.down = Stream(wire, conversation.down)


class ReadMessage(msgspec.Struct, frozen=True):
    """A message found in a sample, with the bytes of each field."""

    kind: str
    identity: str | None
    fields: dict[str, bytes]


def read_messages(wire: Wire, up: bytes, down: bytes = b"") -> list[ReadMessage]:
    """Return the messages that a client sends (`up`), then those that the server sends.

    Raises UnreadableError, with the reason, if the wire cannot read them.
    """
    messages = _find_messages(wire, up, down)
    return [
        ReadMessage(one.kind, one.identity, _field_bytes(one, data)) for _, one, data in messages
    ]


def check_wire(wire: Wire, up: bytes, down: bytes = b"") -> None:
    """Check that the proxy can use `wire` to read a conversation like the sample.

    - It declares every kind of message and every field that it finds.
    - It finds the same messages however TCP cuts the stream.
    - It raises no exception other than ValueError for damaged messages and random bytes.

    Raises AssertionError with what is wrong,
    and UnreadableError if the sample itself cannot be read.
    """
    for direction, message, _ in _find_messages(wire, up, down):
        for field in message.fields:
            try:
                check_aim(
                    wire, direction, message.kind, identity=message.identity, field=field.name
                )
            except ValueError as error:
                raise AssertionError(
                    f"{wire.name} finds what it does not declare: {error}"
                ) from None
    expected = _events(wire, [up], [down])
    draw = random.Random(0)
    for ups, downs in _cuts(up, down, draw):
        assert _events(wire, ups, downs) == expected, (
            f"{wire.name} finds other messages in the pieces {ups} {downs}"
        )
    for damaged in _damage(up, down, draw):
        failures = [
            event
            for event in _events(wire, *damaged)
            if isinstance(event, str) and "wire failed" in event
        ]
        assert not failures, f"{failures[0]}, reading {damaged}"


def check_target(target: Target) -> None:
    """Start `target`, and check that it works and reports no problems while nothing is wrong.

    - `drive` sends something over each link, and no client finds anything wrong.
    - `state` stays the same, and `notices` returns nothing.

    Then flip one bit of the data in a reply, and one in a request, on a new system each time.
    Warn if the target reports no effect: its trials would end MASKED, whatever the flip did.

    Raises AssertionError with what is wrong, and TargetError if the system does not start.
    """
    with start_fork_server() as fork_server:
        with start_target(target, fork_server=fork_server) as system:
            _check_undisturbed(system)
        for line in find_unreported(target, fork_server):
            warnings.warn(line, stacklevel=2)


def _check_undisturbed(system: System) -> None:
    """Raise AssertionError if a link carries no traffic,
    or the system reports a problem although there is none.
    """
    links = [*system.backend.links.wires()]
    assert links, "the target has no links: call backend.link(...) in start"
    asked = Guard(system)
    control = Flip(Link.parse(links[0]), Direction.UP, OffsetAim(0, 0, 0), control=True)
    missing = [*asked.prepare((control,))]
    assert not missing, f"the system is not steady: {missing[0]}"
    before = asked.golden()
    for link in links:
        answers = _drive(system, link)
        wrong = [answer for answer in answers if answer.wrong or answer.noticed_by or answer.lost]
        assert not wrong, f"drive({link!r}) finds something wrong without any fault: {wrong[0]}"
    for _ in asked.go_on():
        after = asked.state()
        assert after == before, (
            f"state() changes although nothing is wrong: from {before} to {after}"
        )
    notices = [*asked.notices()]
    assert not notices, f"notices() returns something although nothing is wrong: {notices[0]}"


def _drive(system: System, link: str) -> list[Answer]:
    """Return what clients got. Raises AssertionError if nothing came over the link."""
    proxy = system.backend.proxy
    with proxy.observe(link):
        answers = [*Guard(system).drive(link)]
        came = system.backend.clock.wait_until(
            lambda: any(one.proxy == link for one in proxy.traffic().passages), 1.0
        )
    assert came, (
        f"drive({link!r}) sends nothing over that link: "
        "use the address that backend.link(...) returned"
    )
    return answers


def _find_messages(wire: Wire, up: bytes, down: bytes) -> list[tuple[Direction, Message, bytes]]:
    """Return each message of a sample with its direction, and the bytes from its start on."""
    connection = Connection(wire)
    return [
        (direction, found, data[start:])
        for direction, stream, data in (
            (Direction.UP, connection.up, up),
            (Direction.DOWN, connection.down, down),
        )
        for start, found in stream.feed_at(data)
        if isinstance(found, Message)
    ]


def _events(wire: Wire, ups: Iterable[bytes], downs: Iterable[bytes]) -> list[object]:
    """Return everything that is found in both directions, and why reading ended early."""
    connection = Connection(wire)
    events: list[object] = []
    for stream, pieces in ((connection.up, ups), (connection.down, downs)):
        try:
            for piece in pieces:
                for start, found in stream.feed_at(piece):
                    _add(events, start, found)
        except UnreadableError as error:
            events.append(str(error))
    return events


def _add(events: list[object], start: int, found: Message | Part) -> None:
    """Add one event.

    Parts that continue each other are one: where a part ends may depend on the cuts.
    """
    if isinstance(found, Message):
        events.append((start, msgspec.structs.replace(found, layout=()), found.fields))
        return
    before = events[-1] if events else None
    if (
        isinstance(before, Part)
        and before.field == found.field
        and before.at + before.length == before.size
    ):
        size, length = before.size + found.size, before.length + found.length
        events[-1] = Part(size, found.field, before.at, length, last=found.last)
    else:
        events.append(found)


def _cuts(up: bytes, down: bytes, draw: random.Random) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield both streams byte by byte, cut at each place, and in random pieces."""
    yield [bytes([byte]) for byte in up], [bytes([byte]) for byte in down]
    for place in range(min(MAX_PLACES, max(len(up), len(down)))):
        yield [up[:place], up[place:]], [down[:place], down[place:]]
    for _ in range(RANDOM_CUTS):
        yield _cut_randomly(up, draw), _cut_randomly(down, draw)


def _cut_randomly(data: bytes, draw: random.Random) -> list[bytes]:
    places = sorted(draw.choices(range(len(data) + 1), k=draw.randrange(10)))
    return [data[a:b] for a, b in zip([0, *places], [*places, len(data)], strict=True)]


def _damage(
    up: bytes, down: bytes, draw: random.Random
) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield the sample with one flipped bit in each byte in turn,
    its pieces in another order, and noise.
    """
    for place in range(min(MAX_PLACES, len(up))):
        yield [_flip_bit(up, place, draw)], [down]
    for place in range(min(MAX_PLACES, len(down))):
        yield [up], [_flip_bit(down, place, draw)]
    for _ in range(RANDOM_CUTS):
        yield _shuffle_pieces(up, draw), _shuffle_pieces(down, draw)
        yield [draw.randbytes(draw.randrange(100))], [draw.randbytes(draw.randrange(100))]


def _shuffle_pieces(data: bytes, draw: random.Random) -> list[bytes]:
    pieces = _cut_randomly(data, draw)
    return draw.sample(pieces, len(pieces))


def _flip_bit(data: bytes, place: int, draw: random.Random) -> bytes:
    return data[:place] + bytes([data[place] ^ 1 << draw.randrange(8)]) + data[place + 1 :]


def _field_bytes(message: Message, data: bytes) -> dict[str, bytes]:
    """Return the bytes of each field whose length is known."""
    return {
        one.name: data[one.at : one.at + one.length]
        for one in message.fields
        if one.length is not None
    }
