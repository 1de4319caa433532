"""Small messages that no toxic needs are skimmed and relayed, which changes nothing but speed."""

import socket
from contextlib import ExitStack
from random import Random

import msgspec
import pytest
from seeds import with_seeds
from small_talk import DONE, READY, TALKS, columns, packet, row, sends

from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.reader import Reader, UnreadableError
from straybit_faults.proxy.stream import TcpStream
from straybit_faults.wire import Message
from straybit_faults.wires import find_wire, pg_shortcuts

from .test_stream import TurnedLink


def skim_exchange(readers, pieces):
    """Let the wire skim two pieces together, if they are a request and its reply."""
    up, down = readers[True], readers[False]
    if [is_up for is_up, _ in pieces] != [True, False] or not (up.can_skim and down.can_skim):
        return False
    (_, request), (_, reply) = pieces
    skim = up.parser.exchange_skimmer()
    if skim is None or not skim(request, reply):
        return False
    up.add_skimmed(len(request))
    down.add_skimmed(len(reply))
    return True


def read_all(wire, pieces, skims):
    """Return what the readers find, by the number of the piece; skim the pieces in `skims`."""
    both = find_wire(wire).open()
    readers = {
        True: Reader(find_wire(wire), both.up, 0),
        False: Reader(find_wire(wire), both.down, 0),
    }
    found, skimmed_reply = {}, None
    for number, (is_up, data) in enumerate(pieces):
        reader = readers[is_up]
        if number == skimmed_reply:
            continue
        if {number, number + 1} <= set(skims) and skim_exchange(readers, pieces[number:][:2]):
            skimmed_reply = number + 1
            continue
        if number in skims and reader.can_skim and reader.skim(data):
            continue
        try:
            found[number] = [
                (at, msgspec.structs.replace(one, layout=one.fields))
                if isinstance(one, Message)
                else (at, one)
                for at, one in reader.feed(memoryview(data))
            ]
        except UnreadableError:
            found[number] = "unreadable"
            break
    return found


@pytest.mark.parametrize("wire", TALKS)
@with_seeds(quick=12, total=60)
def test_later_messages_are_read_as_if_none_had_been_skimmed(seeds, wire):
    """They have the same offsets, identities and fields, with their labels and encodings."""
    skimmed = 0
    for seed in seeds:
        draw = Random(seed)
        pieces = sends(wire, draw, 40)
        skims = {number for number in range(len(pieces)) if draw.randrange(12)}
        expected, found = read_all(wire, pieces, ()), read_all(wire, pieces, skims)
        assert found == {number: expected.get(number) for number in found}, seed
        skimmed += len(expected) - len(found)
    assert skimmed > 17 * len(seeds)


def damaged(draw, data):
    """Return the bytes with one of them changed, added or removed, or without their end."""
    at = draw.randrange(len(data))
    other = bytes([draw.choice(b"\0\1\4\r\n :019$*-" + bytes([data[at] ^ 1]))])
    rest = draw.choice([other + data[at + 1 :], other + data[at:], data[at + 1 :], b""])
    return data[:at] + rest or other


@pytest.mark.parametrize("wire", TALKS)
@with_seeds(quick=160, total=800)
def test_damaged_messages_are_only_skimmed_if_they_end_where_the_parser_says(seeds, wire):
    """Otherwise the wire would lose its place, or hide that it cannot read the connection."""
    for seed in seeds:
        draw = Random(seed)
        request, reply = TALKS[wire](draw)
        pieces = [(True, request), (False, reply)]
        is_up, data = pieces[seed % 2]
        pieces[seed % 2] = is_up, damaged(draw, data)
        pieces += sends(wire, draw, 2)
        expected, found = read_all(wire, pieces, ()), read_all(wire, pieces, {0, 1})
        if "unreadable" in expected.values():
            assert "unreadable" in found.values(), seed
        else:
            assert found == {number: expected.get(number) for number in found}, seed


def test_only_so_many_statements_are_kept_unread(monkeypatch):
    """The oldest is read when there are more, and its columns are known later."""
    monkeypatch.setattr(pg_shortcuts, "MAX_FORMS", 3)
    both = find_wire("postgres").open()
    finish = packet(b"E", bytes(5)) + packet(b"S")
    for number in range(10):
        bind = packet(b"B", b"\0s%d\0" % number + bytes(6))
        assert both.up.skim(bind + packet(b"D", b"P\0") + finish)
        assert both.down.skim(packet(b"2") + columns(b"c") + row(b"1") + DONE + READY)
    assert len(both.up._backlog._exchanges) == 3


AIMS = {
    "resp": [("upstream", "command", "name", "GET *"), ("downstream", "reply", "type", "GET *")],
    "http1": [
        ("upstream", "request", "target", "PUT *"),
        ("downstream", "reply", "reason", "GET *"),
    ],
    "postgres": [
        ("upstream", "bind", "param1", "SELECT ... FROM t1"),
        ("downstream", "data_row", "column.c1", "SELECT ... FROM t2"),
    ],
}


def play(wire, seed):
    """Send traffic through a proxy while flips come and go; return all that can be observed."""
    draw, seen = Random(seed), []
    with ExitStack() as stack:
        link = TurnedLink(stack, wire)
        proxy = link.connection.proxy
        if seed % 4 == 0:
            link.add("observe", {"brief": True}, draw.choice(["upstream", "downstream"]))
        for is_up, data in sends(wire, draw, 60):
            if "bitflip" in proxy.armed and not draw.randrange(6):
                seen.append(proxy.armed["bitflip"].matched)
                link.shared.remove_toxic("a:b", "bitflip")
            elif "bitflip" not in proxy.armed and not draw.randrange(8):
                stream, kind, field, identity = draw.choice(AIMS[wire])
                aim = {"wire": wire, "message": kind, "field": field, "bit": 0}
                aim |= {"identity": draw.choice([None, identity]), "ordinal": draw.randrange(2)}
                link.add("bitflip", aim, stream)
            link.fill(link.client if is_up else link.server, data)
        link.client.shutdown(socket.SHUT_WR)
        link.server.shutdown(socket.SHUT_WR)
        link.turn()
        arrived = [link.read(sock, 1_000_000) for sock in (link.server, link.client)]
        receipts = [
            (one.flip, one.identity, one.offset, one.bytes) for one in link.shared.book.records
        ]
        events = [(one.event, one.reason) for one in link.shared.events.records]
    return arrived, seen, events, receipts


@pytest.mark.parametrize("wire", TALKS)
@with_seeds(quick=4, total=16)
def test_flips_hit_the_same_bytes_with_and_without_skimming(seeds, wire, monkeypatch):
    """Flips are added between any two reads, also in the middle of a message."""
    skimming = [play(wire, seed) for seed in seeds]
    monkeypatch.setattr(Reader, "can_skim", False)
    monkeypatch.setattr(TcpStream, "_can_relay", False)
    assert skimming == [play(wire, seed) for seed in seeds]
    assert sum(len(receipts) for *_, receipts in skimming) > 0.6 * len(seeds)


EXCHANGES = {
    "resp": (b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", b"$5\r\n19.99\r\n"),
    "http1": (b"GET / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n7"),
    "postgres": (packet(b"Q", b"SELECT 7\0"), columns(b"c") + row(b"7") + DONE + READY),
}


@pytest.mark.parametrize("wire", TALKS)
def test_ordinary_requests_bypass_the_editor(wire, monkeypatch):
    """Only the first two requests and their replies reach it."""
    seen, follow = [], Editor._follow_sent
    monkeypatch.setattr(Editor, "_follow_sent", lambda *both: (seen.append(1), follow(*both)))
    request, reply = EXCHANGES[wire]
    with ExitStack() as stack:
        link = TurnedLink(stack, wire)
        for _ in range(20):
            link.client.sendall(request)
            assert link.read(link.server, len(request)) == request
            link.server.sendall(reply)
            assert link.read(link.client, len(reply)) == reply
    assert len(seen) == 4


@pytest.mark.parametrize("wire", [None, "resp"])
def test_relayed_requests_wait_for_a_receiver_that_blocks(wire):
    """None is lost or overtaken, and a flip that is added meanwhile hits the next request."""
    with ExitStack() as stack:
        link, sent = TurnedLink(stack, wire), b""
        link.fill(link.server, b"+OK\r\n")
        while not link.connection.up.is_blocked:
            request = b"*2\r\n$3\r\nGET\r\n$999\r\n%999d\r\n" % len(sent)
            link.fill(link.client, request)
            sent += request
        by_message = {"wire": "resp", "message": "command", "field": "name"}
        link.add("bitflip", {"bit": 0, **(by_message if wire else {"offset": len(sent) + 8})})
        link.client.sendall(request)
        link.client.shutdown(socket.SHUT_WR)
        assert link.read(link.server, 10**6) == sent + request.replace(b"GET", b"FET")


def test_the_end_of_a_stream_follows_a_relayed_request():
    """The request and the end arrive in one event."""
    request, _ = EXCHANGES["resp"]
    with ExitStack() as stack:
        link = TurnedLink(stack, "resp")
        link.fill(link.server, b"+OK\r\n")
        link.fill(link.client, request)
        link.fill(link.client, request)
        assert link.connection.up.is_relaying
        link.client.sendall(request)
        link.client.shutdown(socket.SHUT_WR)
        assert link.read(link.server, 1000) == request * 3


def test_the_rest_of_a_chunked_reply_is_not_taken_for_a_reply():
    """No exchange is skimmed until the last chunk of the reply before it has passed."""
    both = find_wire("http1").open()
    request, _ = EXCHANGES["http1"]
    both.up.read(request)
    both.down.read(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
    assert both.up.exchange_skimmer() is None
    both.down.read(b"0\r\n\r\n")
    assert both.up.exchange_skimmer() is not None


@pytest.mark.parametrize(("wire", "kind"), [("resp", "command"), ("http1", "request")])
def test_the_reply_to_a_duplicate_is_removed_after_relayed_requests(wire, kind):
    """A relayed request still waits for its reply when the toxic is added."""
    request, reply = EXCHANGES[wire]
    replies = [reply[:-3] + b"%d" % number + reply[-2:] for number in range(3)]
    if wire == "http1":
        replies = [reply[:-1] + b"%d" % number for number in range(3)]
    with ExitStack() as stack:
        link = TurnedLink(stack, wire)
        for _ in range(3):
            link.fill(link.client, request)
            link.fill(link.server, reply)
        link.fill(link.client, request)
        assert link.connection.up.is_relaying
        link.add("duplicate", {"wire": wire, "message": kind})
        link.fill(link.client, request)
        assert link.read(link.server, 6 * len(request)) == 6 * request
        link.fill(link.server, b"".join(replies))
        link.server.close()
        assert link.read(link.client, 10_000) == 3 * reply + replies[0] + replies[1]
