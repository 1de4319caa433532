"""Helpers for tests of your own wires and targets.

`check_wire` tests a wire, and `read_messages` returns the messages that it finds in a sample.
`check_target` starts a target, and checks that trials can rely on it.
"""

from __future__ import annotations

import random
import warnings
from collections.abc import Iterable, Iterator
from itertools import pairwise

import msgspec

from straybit.chaos.trial.target_view import TargetView
from straybit.target import Answer, System, Target
from straybit.targets.effects import find_unreported
from straybit.targets.start import start_fork_server, start_target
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

RANDOM_ROUNDS = 100
"""How often `check_wire` cuts a sample into random pieces, and tries random noise."""
MAX_OFFSETS = 1_000
"""A sample is cut and damaged at each of its first offsets, up to this many."""


class Stream:
    """One direction of a connection, read as the proxy reads it."""

    def __init__(self, wire: Wire, parser: Parser) -> None:
        self._reader = Reader(wire, parser, 0)

    @property
    def known(self) -> int:
        """Number of bytes that belong to messages found so far.

        The proxy holds back all later bytes.
        """
        return self._reader.at

    def feed(self, data: bytes) -> list[Message | Part]:
        """Return the messages and parts that begin in the next bytes.

        Raises UnreadableError if the wire cannot read them.
        """
        return [item for _, item in self.feed_at(data)]

    def feed_at(self, data: bytes) -> list[tuple[int, Message | Part]]:
        """Like `feed`, but return each message or part with its offset in the stream."""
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
    return [
        ReadMessage(message.kind, message.identity, _field_bytes(message, data))
        for _, message, data in _find_messages(wire, up, down)
    ]


def check_wire(wire: Wire, up: bytes, down: bytes = b"") -> None:
    """Check that the proxy can use `wire` to read a conversation like the sample.

    - It declares every kind of message and every field that it finds.
    - It finds the same messages however TCP cuts the stream.
    - It raises no exception other than ValueError for damaged messages and random bytes.

    Raises AssertionError with what is wrong,
    and UnreadableError if the sample itself cannot be read.
    """
    _check_declarations(wire, up, down)
    rng = random.Random(0)

    expected = _read_events(wire, [up], [down])
    for ups, downs in _cuts(up, down, rng):
        assert _read_events(wire, ups, downs) == expected, (
            f"{wire.name} finds other messages in the pieces {ups} {downs}"
        )

    for damaged in _damaged_samples(up, down, rng):
        for event in _read_events(wire, *damaged):
            has_crashed = isinstance(event, str) and "wire failed" in event
            assert not has_crashed, f"{event}, reading {damaged}"


def _check_declarations(wire: Wire, up: bytes, down: bytes) -> None:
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


def check_target(target: Target) -> None:
    """Start `target`, and check that it works and reports no problems while nothing is wrong.

    - `drive` sends something over each link, and no client finds anything wrong.
    - `state` stays the same, and `notices` returns nothing.

    Then flip one bit of the data in a reply, and one in a request, on a new system each time.
    Warn if the target reports no effect, because then every trial would be MASKED.

    Raises AssertionError with what is wrong, and TargetError if the system does not start.
    """
    with start_fork_server() as fork_server:
        with start_target(target, fork_server=fork_server) as system:
            _check_undisturbed(system)
        for line in find_unreported(target, fork_server):
            warnings.warn(line, stacklevel=2)


def _check_undisturbed(system: System) -> None:
    """Raise AssertionError if a link carries no traffic, or the system raises a false alarm."""
    links = [*system.backend.links.wires()]
    assert links, "the target has no links: call backend.link(...) in start"
    guarded = TargetView(system)
    control = Flip(Link.parse(links[0]), Direction.UP, OffsetAim(0, 0, 0), control=True)
    problems = [*guarded.prepare((control,))]
    assert not problems, f"the system is not steady: {problems[0]}"
    before = guarded.golden()
    for link in links:
        answers = _drive(system, link)
        wrong = [answer for answer in answers if answer.wrong or answer.noticed_by or answer.lost]
        assert not wrong, f"drive({link!r}) finds something wrong without any fault: {wrong[0]}"
    for _ in guarded.go_on():
        after = guarded.state()
        assert after == before, (
            f"state() changes although nothing is wrong: from {before} to {after}"
        )
    notices = [*guarded.notices()]
    assert not notices, f"notices() returns something although nothing is wrong: {notices[0]}"


def _drive(system: System, link: str) -> list[Answer]:
    """Return the clients' answers. Raises AssertionError if the link carried no traffic."""
    proxy = system.backend.proxy
    with proxy.observe(link):
        answers = [*TargetView(system).drive(link)]

        def has_traffic() -> bool:
            return any(event.proxy == link for event in proxy.traffic().passages)

        was_used = system.backend.clock.wait_until(has_traffic, 1.0)
    assert was_used, (
        f"drive({link!r}) sends nothing over that link: "
        "use the address that backend.link(...) returned"
    )
    return answers


def _find_messages(wire: Wire, up: bytes, down: bytes) -> list[tuple[Direction, Message, bytes]]:
    """Return each message of a sample with its direction, and the bytes from its start on."""
    connection = Connection(wire)
    directions = ((Direction.UP, connection.up, up), (Direction.DOWN, connection.down, down))
    messages = []
    for direction, stream, data in directions:
        for start, item in stream.feed_at(data):
            if isinstance(item, Message):
                messages.append((direction, item, data[start:]))
    return messages


def _read_events(wire: Wire, ups: Iterable[bytes], downs: Iterable[bytes]) -> list[object]:
    """Return the messages and parts in both directions, and the text of any read error."""
    connection = Connection(wire)
    events: list[object] = []
    for stream, pieces in ((connection.up, ups), (connection.down, downs)):
        try:
            for piece in pieces:
                for start, item in stream.feed_at(piece):
                    _add_event(events, start, item)
        except UnreadableError as error:
            events.append(str(error))
    return events


def _add_event(events: list[object], start: int, item: Message | Part) -> None:
    """Add an event. Parts that continue each other are merged, since cuts may split them."""
    if isinstance(item, Message):
        events.append((start, msgspec.structs.replace(item, layout=()), item.fields))
        return
    previous = events[-1] if events else None
    if (
        isinstance(previous, Part)
        and previous.field == item.field
        and previous.at + previous.length == previous.size
    ):
        size = previous.size + item.size
        length = previous.length + item.length
        events[-1] = Part(size, item.field, previous.at, length, last=item.last)
    else:
        events.append(item)


def _cuts(up: bytes, down: bytes, rng: random.Random) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield both streams byte by byte, cut at each offset, and in random pieces."""
    yield [bytes([byte]) for byte in up], [bytes([byte]) for byte in down]
    for offset in range(min(MAX_OFFSETS, max(len(up), len(down)))):
        yield [up[:offset], up[offset:]], [down[:offset], down[offset:]]
    for _ in range(RANDOM_ROUNDS):
        yield _cut_randomly(up, rng), _cut_randomly(down, rng)


def _cut_randomly(data: bytes, rng: random.Random) -> list[bytes]:
    offsets = sorted(rng.choices(range(len(data) + 1), k=rng.randrange(10)))
    return [data[start:stop] for start, stop in pairwise([0, *offsets, len(data)])]


def _damaged_samples(
    up: bytes, down: bytes, rng: random.Random
) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield the sample with a flipped bit in each byte in turn, shuffled pieces, and noise."""
    for offset in range(min(MAX_OFFSETS, len(up))):
        yield [_flip_bit(up, offset, rng)], [down]
    for offset in range(min(MAX_OFFSETS, len(down))):
        yield [up], [_flip_bit(down, offset, rng)]
    for _ in range(RANDOM_ROUNDS):
        yield _shuffle_pieces(up, rng), _shuffle_pieces(down, rng)
        yield [rng.randbytes(rng.randrange(100))], [rng.randbytes(rng.randrange(100))]


def _shuffle_pieces(data: bytes, rng: random.Random) -> list[bytes]:
    pieces = _cut_randomly(data, rng)
    return rng.sample(pieces, len(pieces))


def _flip_bit(data: bytes, offset: int, rng: random.Random) -> bytes:
    damaged = bytearray(data)
    damaged[offset] ^= 1 << rng.randrange(8)
    return bytes(damaged)


def _field_bytes(message: Message, data: bytes) -> dict[str, bytes]:
    """Return the bytes of each field whose length is known."""
    return {
        field.name: data[field.at : field.at + field.length]
        for field in message.fields
        if field.length is not None
    }
