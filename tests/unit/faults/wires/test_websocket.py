"""The wire `http1` after an upgrade to WebSocket."""

from __future__ import annotations

import asyncio
import random
import tracemalloc
import zlib
from contextlib import suppress
from itertools import cycle

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from talks import Heard, heard

from straybit.testing import Connection, UnreadableError
from straybit_faults.wire import Field, FieldClass, Message
from straybit_faults.wires.http1 import WIRE
from straybit_faults.wires.websocket import MAX_COMPRESSED, MAX_INFLATED, FrameParser

REQUEST = b">GET /live?token=secret HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n"
DEFLATE = "permessage-deflate"
MASK = b"\x01\x82\x43\xc4"
FLUSH = b"\0\0\xff\xff"
BID = b'{"item": "apple", "amount": 19.99}'
TEXT, COMPRESSED, CLOSE, PING = 0x81, 0xC1, 0x88, 0x89


def accept(extensions: str = "") -> bytes:
    """The reply that accepts the upgrade."""
    header = f"Sec-WebSocket-Extensions: {extensions}\r\n" if extensions else ""
    return f"<HTTP/1.1 101 Switching Protocols\r\nupgrade: WebSocket\r\n{header}\r\n".encode()


def masked(data: bytes, mask: bytes) -> bytes:
    """Data with a mask applied, or removed."""
    return bytes(byte ^ key for byte, key in zip(data, cycle(mask))) if mask else data


def frame(first: int, payload: bytes, mask: bytes = b"") -> bytes:
    """One frame."""
    size = len(payload)
    length, extended = (size, 0) if size < 126 else (126, 2) if size < 65_536 else (127, 8)
    head = bytes([first, length | 0x80 * bool(mask)]) + size.to_bytes(8)[8 - extended :]
    return head + mask + masked(payload, mask)


def deflated(*messages: bytes) -> list[bytes]:
    """The payloads of messages that share a window."""
    compressor = zlib.compressobj(wbits=-15)
    return [
        (compressor.compress(message) + compressor.flush(zlib.Z_SYNC_FLUSH))[:-4]
        for message in messages
    ]


def from_server(extensions: str, *frames: bytes) -> list[Heard]:
    """The messages in these frames."""
    return heard(WIRE, REQUEST, accept(extensions), b"<" + b"".join(frames))[2:]


def decoded(message: Heard) -> bytes | str:
    """The payload, decoded with nothing but its label; or else the label."""
    (value,) = WIRE.about.values(message)
    data, context = message.data[value.at : value.at + value.length], value.context
    if value.encoding.startswith("unread: "):
        return value.encoding
    if value.encoding.startswith("mask"):
        data, context = masked(data, context[:4]), context[4:]
    if value.encoding.endswith("deflate-stream"):
        return zlib.decompressobj(-15, context).decompress(data + FLUSH)
    return data


def test_frames_follow_the_upgrade_in_both_directions() -> None:
    """Frames are named after the path, also one that arrives together with the reply."""
    _, upgrade, down, up = heard(
        WIRE, REQUEST, accept() + frame(TEXT, BID), b">" + frame(TEXT, BID, MASK)
    )
    assert (upgrade.kind, upgrade.identity) == ("upgrade", "GET /live?token=secret")
    assert {(one.kind, one.identity) for one in (down, up)} == {("frame", "WebSocket /live")}
    assert down.fields[-1] == Field("payload", 2, len(BID))
    assert up.fields == (
        Field("opcode", 0, 1, FieldClass.TYPE, number=True),
        Field("length", 1, 1, FieldClass.LENGTH, number=True),
        Field("mask", 2, 4, FieldClass.PROTOCOL),
        Field("payload", 6, len(BID), encoding="mask", context=MASK),
    )
    assert [WIRE.about.is_setup(one) for one in (upgrade, down, up)] == [True, False, False]


@pytest.mark.parametrize("size", [1, 125, 126, 65_535, 65_536])
def test_a_plain_payload_is_not_held_back(size: int) -> None:
    """A frame without compression is known from its head, in each form of the length."""
    data = frame(0x82, bytes(size), MASK)
    message = FrameParser("/", DEFLATE, "client").read(data[:-size])
    assert isinstance(message, Message)
    assert (message.size, message.fields[-1].length) == (len(data), size)
    declared = {name: cls for name, cls, _ in WIRE.fields("frame")}
    assert all(declared[field.name] is field.cls for field in message.fields)


def test_http_continues_after_a_refused_upgrade() -> None:
    """Only status 101 changes the protocol."""
    refusal = b"<HTTP/1.1 426 Upgrade Required\r\nUpgrade: websocket\r\nContent-Length: 0\r\n\r\n"
    messages = heard(WIRE, REQUEST, refusal, REQUEST, accept(), b"<" + frame(TEXT, BID))
    assert [one.kind for one in messages] == ["request", "reply", "request", "upgrade", "frame"]


def test_another_upgrade_is_unreadable() -> None:
    """The reason names the new protocol."""
    with pytest.raises(UnreadableError, match="an upgrade to h2c"):
        heard(WIRE, REQUEST, b"<HTTP/1.1 101 Switching Protocols\r\nUpgrade: h2c\r\n\r\n")


def test_each_sender_has_its_own_window() -> None:
    """A compressed payload can be decoded alone, and plain ones do not enter the window."""
    talk = [REQUEST, accept(DEFLATE)]
    for up, down in zip(deflated(BID, BID), deflated(b"accepted", b"accepted"), strict=True):
        talk += [b">" + frame(COMPRESSED, up, MASK), b"<" + frame(COMPRESSED, down)]
        talk.append(b"<" + frame(TEXT, b"plain"))
    frames = heard(WIRE, *talk)[2:]
    assert [decoded(one) for one in frames] == [BID, b"accepted", b"plain"] * 2
    assert [(one.fields[-1].encoding, one.fields[-1].context) for one in frames[3:]] == [
        ("mask deflate-stream", MASK + BID),
        ("deflate-stream", b"accepted"),
        ("", b""),
    ]


@pytest.mark.parametrize(
    ("options", "size"),
    [
        ("", 32_768),
        ("; client_no_context_takeover; client_max_window_bits=9", 32_768),
        ('; server_max_window_bits="12"', 4_096),
        ("; server_no_context_takeover", 0),
    ],
)
def test_the_window_is_as_negotiated(options: str, size: int) -> None:
    """The context has the end of earlier messages, as far as the sender may refer to it."""
    text = random.Random(1).randbytes(50_000)
    frames = [frame(COMPRESSED, one) for one in deflated(text, BID)]
    _, second = from_server(DEFLATE + options, *frames)
    assert second.fields[-1].context == text[len(text) - size :]


def test_a_message_may_end_with_a_final_block() -> None:
    """These are the example frames of RFC 7692, 7.2.3.4 and 7.2.3.2."""
    frames = bytes.fromhex("c108 f348cdc9c9070000  c105 f200110000")
    assert [decoded(one) for one in from_server(DEFLATE, frames)] == [b"Hello", b"Hello"]


def test_fragments_are_read_one_by_one() -> None:
    """Plain fragments are readable, and so are compressed ones that end with a block."""
    first, second = deflated(BID, BID)
    frames = frame(0x01, b"a"), frame(0x80, b"b"), frame(0x41, first + FLUSH), frame(0x80, second)
    for extensions in (DEFLATE, f"{DEFLATE}; server_no_context_takeover"):
        assert [decoded(one) for one in from_server(extensions, *frames)] == [b"a", b"b", BID, BID]


def test_fragments_within_a_block_are_unread_but_keep_the_window() -> None:
    """The next message is readable again, and a ping may come between fragments."""
    first, second = deflated(BID, BID)
    frames = frame(0x41, first[:9]), frame(PING, b""), frame(0x80, first[9:])
    begin, ping, end, after = from_server(DEFLATE, *frames, frame(COMPRESSED, second))
    assert decoded(begin) == decoded(end)
    assert "several frames" in decoded(end)
    assert (ping.kind, decoded(after)) == ("control", BID)


@pytest.mark.parametrize(
    ("payload", "reason"),
    [
        (b"\xff\xff", "is invalid"),
        (b"\x03\x00 and more", "after its last block"),
        (bytes(MAX_COMPRESSED + 1), "has more than"),
        (deflated(bytes(MAX_INFLATED + 1))[0], "unpacks to more than"),
    ],
    ids=["garbage", "final", "large", "bomb"],
)
def test_without_the_window_compressed_payloads_are_unread(payload: bytes, reason: str) -> None:
    """Frames are still found, and payloads that need no window are still read."""
    frames = frame(COMPRESSED, payload), frame(COMPRESSED, *deflated(BID)), frame(TEXT, BID)
    lost, later, plain = map(decoded, from_server(DEFLATE, *frames))
    assert reason in lost
    assert (later, plain) == (lost, BID)
    independent = from_server(f"{DEFLATE}; server_no_context_takeover", *frames)
    assert decoded(independent[1]) == BID


def test_a_message_at_the_limit_is_read() -> None:
    """The limit counts for each message."""
    frames = [frame(COMPRESSED, one) for one in deflated(*[bytes(MAX_INFLATED)] * 2, BID)]
    assert decoded(from_server(DEFLATE, *frames)[-1]) == BID


def test_a_bomb_is_not_unpacked() -> None:
    """A frame that unpacks to 1 GB needs a few megabytes."""
    bomb = frame(COMPRESSED, (deflated(bytes(1_000_000))[0] + FLUSH) * 1_000)
    tracemalloc.start()
    try:
        (message,) = from_server(DEFLATE, bomb)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert "unpacks to more than" in decoded(message)
    assert peak < 30_000_000


def test_an_unknown_extension_makes_payloads_unread() -> None:
    """An extension may change payloads in any way."""
    (message,) = from_server("x-webkit-deflate-frame", frame(COMPRESSED, b"abc"))
    assert decoded(message) == "unread: the WebSocket uses the extension x-webkit-deflate-frame"


@pytest.mark.parametrize("mask", [b"", MASK])
@pytest.mark.parametrize(
    ("first", "code", "is_error"),
    [
        *((CLOSE, code, True) for code in (1002, 1003, 1007, 1008, 1009, 1011, 4000, 4999)),
        *((CLOSE, code, False) for code in (None, 1000, 1001)),
        (PING, 1002, False),
    ],
)
def test_control_frames(first: int, code: int | None, is_error: bool, mask: bytes) -> None:
    """A control frame has no values, and is set-up unless it reports an error."""
    payload = b"" if code is None else code.to_bytes(2) + b"why"
    (message,) = from_server("", frame(first, payload, mask))
    assert WIRE.about.error(message) == (f"WebSocket close {code}" if is_error else "")
    assert WIRE.about.is_setup(message) is not is_error
    assert not list(WIRE.about.values(message))


@pytest.mark.parametrize(
    "data",
    [
        b"\x83",  # a reserved opcode
        b"\xc1",  # compression that was not negotiated
        b"\x80",  # a continuation of nothing
        b"\x01\x00\x81",  # a message within a message
        b"\x09",  # a fragmented ping
        b"\x89\x7e\x00\x7e",  # a long ping
        b"\x82\x7f" + b"\xff" * 8,
    ],
)
def test_invalid_frames_are_refused_at_once(data: bytes) -> None:
    """The parser does not wait for the rest of a frame that the receiver must refuse."""
    with pytest.raises(UnreadableError, match="WebSocket frame"):
        from_server("", data)


def random_frames(rng: random.Random) -> bytes:
    """A valid stream of compressed and plain messages, with fragments and pings."""
    compressor = zlib.compressobj(wbits=-15)
    stream = b""
    for _ in range(rng.randrange(1, 8)):
        payload = BID * rng.randrange(3) + rng.randbytes(rng.choice([0, 5, 200, 3_000]))
        first = rng.choice([0x01, 0x02, 0x41, 0x42])
        if first & 0x40:
            payload = (compressor.compress(payload) + compressor.flush(zlib.Z_SYNC_FLUSH))[:-4]
        mask = rng.choice([b"", rng.randbytes(4)])
        while rng.random() < 0.3:
            cut = rng.randrange(len(payload) + 1)
            stream += frame(first, payload[:cut], mask) + frame(PING, b"?", mask)
            first, payload = 0, payload[cut:]
        stream += frame(0x80 | first, payload, mask)
    return stream


def found_in(pieces: list[bytes]) -> list[tuple[object, ...]]:
    """The messages in what a server sends, with their offsets."""
    connection = Connection(WIRE)
    connection.up.feed(REQUEST[1:])
    found = [item for piece in pieces for item in connection.down.feed_at(piece)]
    return [(at, one.kind, one.size, one.identity, one.fields) for at, one in found]


def test_any_cutting_gives_the_same_messages() -> None:
    """Messages, labels and windows do not depend on how the bytes arrive."""
    for seed in range(150):
        rng = random.Random(seed)
        stream = accept(DEFLATE)[1:] + random_frames(rng)
        pieces, at = [], 0
        while at < len(stream):
            size = rng.choice([1, 1, 2, 7, 100, 2_000])
            pieces.append(stream[at : at + size])
            at += size
        expected = found_in([stream])
        assert sum(size for _, _, size, *_ in expected) == len(stream), seed
        assert found_in(pieces) == expected, seed


def test_garbage_only_raises_value_error() -> None:
    """Damaged frames are read or refused, and their fields lie within them."""
    for seed in range(1_000):
        rng = random.Random(seed)
        data = bytearray(random_frames(rng))
        for _ in range(rng.randrange(1, 6)):
            data[rng.randrange(min(len(data), rng.choice([12, 10_000])))] = rng.randrange(256)
        parser = FrameParser("/", rng.choice([DEFLATE, DEFLATE, "other", ";=,"]), "server")
        with suppress(ValueError):
            while data and isinstance(message := parser.read(bytes(data)), Message):
                assert sum(field.length for field in message.fields) == message.size, seed
                del data[: message.size]


async def record_bids(compress: int) -> list[bytes]:
    """Return what aiohttp's client and server send when three bids are echoed."""
    talk = []

    async def echo(request: web.Request) -> web.WebSocketResponse:
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        async for message in socket:
            await socket.send_bytes(message.data)
        return socket

    async def copy(side: bytes, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while data := await source.read(65_536):
            talk.append(side + data)
            sink.write(data)
        sink.close()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        replies, requests = await asyncio.open_connection(server.host, server.port)
        await asyncio.gather(copy(b">", reader, requests), copy(b"<", replies, writer))
        has_ended.set()

    has_ended = asyncio.Event()
    app = web.Application()
    app.router.add_get("/live", echo)
    async with (
        TestServer(app) as server,
        await asyncio.start_server(relay, "127.0.0.1", 0) as front,
        aiohttp.ClientSession() as session,
    ):
        url = f"ws://127.0.0.1:{front.sockets[0].getsockname()[1]}/live"
        async with session.ws_connect(url, compress=compress) as socket:
            for _ in range(3):
                await socket.send_bytes(BID)
                await socket.receive()
            await socket.close(code=1008)
        await has_ended.wait()
    return talk


@pytest.mark.parametrize("compress", [0, 15])
def test_frames_of_aiohttp(compress: int) -> None:
    """Every payload of a real client and server can be decoded, and the close code is found."""
    messages = heard(WIRE, *asyncio.run(asyncio.wait_for(record_bids(compress), 20)))
    frames = [one for one in messages if one.kind == "frame"]
    assert [decoded(one) for one in frames] == [BID] * 6
    assert {"deflate" in one.fields[-1].encoding for one in frames} == {bool(compress)}
    assert "WebSocket close 1008" in map(WIRE.about.error, messages)
