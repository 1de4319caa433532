"""Toxics that come and go at random moments of random streams:
only what a receipt says is changed.
"""

from __future__ import annotations

import os
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from lines import Choices, Line

from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.events import EventLog, Log
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import TOXICS, Matcher
from straybit_faults.wire import Conversation, Direction, Field, Message, Part
from straybit_faults.wires import find_wire
from straybit_faults.wires.framed import Checksum, Framed, Frames, number
from straybit_faults.wires.framed import Part as Declared

SUMMED = Framed(
    "summed",
    Frames(parts=(number("length", 4), number("sum", 4), Declared("payload"))),
    checksum=Checksum(4),
)
EXAMPLES = int(os.environ.get("STRAYBIT_EXAMPLES", "300"))


def request(choices: Choices) -> bytes:
    """A PUT whose body has a length, or comes in chunks."""
    head = b"PUT /%d HTTP/1.1\r\nX-A: %d\r\nX-B: bb\r\n" % (choices.below(100), choices.below(100))
    body = bytes(97 + index % 26 for index in range(choices.below(40)))
    if choices.below(3):
        return head + b"Content-Length: %d\r\n\r\n" % len(body) + body
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:5], body[5:]) if part)
    return head + b"Transfer-Encoding: chunked\r\n\r\n" + chunks + b"0\r\n\r\n"


def frame(choices: Choices) -> bytes:
    """A frame with its checksum."""
    payload = bytes(97 + index % 26 for index in range(choices.below(40)))
    message = bytearray((4 + len(payload)).to_bytes(4, "big") + bytes(4) + payload)
    assert SUMMED.reseal(message)
    return bytes(message)


HTTP = {"wire": "http1", "message": "request"}
FRAME = {"message": "frame"}


def http_toxic(choices: Choices) -> tuple[str, dict[str, Any]]:
    """One that is aimed at a request."""
    aim = {**HTTP, "ordinal": choices.of((0, 0, 0, 1, 2)), "control": choices.below(5) == 1}
    kind = choices.of(
        ("bitflip", "bitflip", "setbyte", "drop_header", "duplicate", "loss", "truncate")
    )
    field = choices.of(("body", "target", "header.x-a"))
    own = {
        "bitflip": {
            "field": field,
            "bits": [choices.below(20), 30 + choices.below(200)][: 1 + choices.below(2)],
        },
        "setbyte": {"field": field, "byte": choices.below(8), "value": choices.below(256)},
        "drop_header": {"name": choices.of(("X-A", "X-B"))},
        "truncate": {"bytes": choices.below(20)},
    }
    return kind, aim | own.get(kind, {})


def frame_toxic(choices: Choices) -> tuple[str, dict[str, Any]]:
    """One that is aimed at a frame, by either of its two wires."""
    wire = choices.of(("summed", "summed", "framed"))
    aim = {
        **FRAME,
        "wire": wire,
        "ordinal": choices.of((0, 0, 0, 1, 2)),
        "control": choices.below(5) == 1,
    }
    kind = choices.of(("bitflip", "bitflip", "bitflip", "duplicate", "loss"))
    if kind != "bitflip":
        return kind, aim
    field = "payload" if wire == "framed" else choices.of(("payload", "payload", "sum"))
    return kind, {
        **aim,
        "field": field,
        "bit": choices.below(100),
        "repair": wire == "summed" and choices.below(2) > 0,
    }


def raw_toxic(choices: Choices) -> tuple[str, dict[str, Any]]:
    """One that knows no messages."""
    offset, bit = choices.below(250), choices.below(8)
    if choices.below(2):
        return "bitflip", {"offset": offset, "bit": bit}
    return "bitflip", {
        "wire": "raw",
        "message": "stream",
        "field": "payload",
        "bit": 8 * offset + bit,
    }


class Link:
    """One direction that is followed from its first byte, and the toxics on it."""

    def __init__(self, *wires: Any) -> None:
        self.line = Line()
        self.book = Log()
        self.events = EventLog()
        line: Any = self.line
        self.editor = Editor(Recorder(line, self.book, self.events, "a:b"))
        self.editor.next = line
        for wire in wires:
            self.editor.follow(wire, wire.open().up)
        self.toxics: list[Matcher] = []
        self.added = 0

    def add(self, kind: str, attributes: dict[str, Any]) -> Matcher:
        """Add a toxic, whose name begins with its kind."""
        toxic = TOXICS[kind](**attributes)
        self.toxics.append(Matcher("a:b", f"{kind}-{self.added}", kind, Direction.UP, toxic))
        self.added += 1
        self.editor.arm(self.toxics)
        return self.toxics[-1]

    def remove(self, index: int) -> None:
        """Remove a toxic."""
        del self.toxics[index]
        self.editor.arm(self.toxics)

    def send(self, data: bytes) -> None:
        """The next bytes of the stream."""
        self.editor.push(memoryview(bytearray(data)))


def final_bytes(original: int, changes: list[tuple[int, int]]) -> set[int]:
    """What a byte can have become by changes (before, after),
    each made to what another one left.
    """
    if not changes:
        return {original}
    return {
        end
        for index, (before, after) in enumerate(changes)
        if before == original
        for end in final_bytes(after, changes[:index] + changes[index + 1 :])
    }


def replayed(message: bytes, start: int, receipts: list[Receipt]) -> tuple[bytes, bool]:
    """What went on, by the receipts, instead of a message that a toxic had whole;
    and whether the stream ends there.

    Each byte is kept with its place in the original,
    so that it is found again after others were removed.
    """
    copy, times, ends, is_repaired = list(enumerate(message)), 1, False, False
    for receipt in receipts:
        kind = receipt.toxic.partition("-")[0]
        for offset, before, after in receipt.bytes:
            index = copy.index((offset - start, before))
            copy[index] = (offset - start, after)
        if receipt.control:
            continue
        flip = receipt.flip or ""
        is_repaired = is_repaired or flip.endswith("/repair")
        if kind == "drop_header":
            first = message.lower().index(b"\r\n" + flip.rpartition(":")[2].encode() + b":") + 2
            last = message.index(b"\r\n", first) + 2
            copy = [one for one in copy if not first <= one[0] < last]
        elif kind == "truncate":
            ends, stop = True, len(cut_body(message, int(flip.rpartition(":")[2])))
            copy = [one for one in copy if one[0] < stop]
        elif kind in ("duplicate", "loss"):
            times *= 2 if kind == "duplicate" else 0
    sent = bytearray(value for _, value in copy)
    if is_repaired:
        SUMMED.reseal(sent)
    return bytes(sent) * times, ends


def cut_body(message: bytes, left: int) -> bytes:
    """A request whose body ends after `left` bytes, or one without a body."""
    head = message.index(b"\r\n\r\n") + 4
    if len(message) == head:
        return message[:left]
    if b"chunked" not in message[:head]:
        return message[: head + left]
    at = head
    while (size := int(message[at : message.index(b"\r\n", at)], 16)) <= left:
        left -= size
        at = message.index(b"\r\n", at) + 2 + size + 2
    return message[: message.index(b"\r\n", at) + 2 + left]


WHOLE = ("drop_header", "duplicate", "loss", "truncate")


def check(messages: list[bytes], link: Link, passed: list[tuple[int, int]]) -> None:
    """All bytes that went on are the original, or what a receipt says.

    None waited longer than for its message.
    """
    out, at, start, ended = bytes(link.line.out), 0, 0, False
    sent_on: list[int] = []
    for message in messages:
        stop = start + len(message)
        receipts = [receipt for receipt in link.book.records if start <= receipt.offset < stop]
        if any(
            receipt.toxic.startswith(WHOLE) or (receipt.flip or "").endswith("/repair")
            for receipt in receipts
        ):
            sent, ended = replayed(message, start, receipts)
            assert out[at : at + len(sent)] == sent
            receipts = receipts if sent else []  # a message that was not sent cannot be delivered
            at += len(sent)
        else:
            changes: dict[int, list[tuple[int, int]]] = {}
            for receipt in receipts:
                for offset, before, after in receipt.bytes:
                    changes.setdefault(offset, []).append((before, after))
            sent = out[at : at + len(message)]
            assert len(sent) == len(message)
            for index, byte in enumerate(sent):
                assert byte in final_bytes(message[index], changes.get(start + index, []))
            at += len(message)
        sent_on += [receipt.seq for receipt in receipts]
        assert all(gone >= at for come, gone in passed if come >= stop)
        start = stop
        if ended:
            break
    assert at == len(out)
    assert sorted(receipt.seq for _, receipt in link.line.watched) == sorted(sent_on)
    assert all(0 <= offset < len(out) for offset, _ in link.line.watched)


@settings(max_examples=EXAMPLES, deadline=None, suppress_health_check=list(HealthCheck))
@given(st.binary(min_size=150, max_size=150))
def test_every_byte_is_the_original_or_what_a_receipt_says(data: bytes) -> None:
    """Up to four toxics at once, aimed by two wires or by none,
    are added and removed while the stream flows.
    """
    choices = Choices(data)
    is_http = choices.below(2) == 0
    make, aim = (request, http_toxic) if is_http else (frame, frame_toxic)
    link = Link(
        *((find_wire("http1"),) if is_http else (SUMMED, find_wire("framed"))), find_wire("raw")
    )
    messages = [make(choices) for _ in range(1 + choices.below(4))]
    stream, at, passed = b"".join(messages), 0, []
    while at < len(stream):
        while len(link.toxics) < 4 and choices.below(3):
            link.add(*(raw_toxic if choices.below(4) == 1 else aim)(choices))
        if link.toxics and choices.below(6) == 1:
            link.remove(choices.below(len(link.toxics)))
        if choices.below(12) == 1:
            link.line.wait(3.0)
        size = choices.of((len(stream), 1, 7, 40, 100))
        link.send(stream[at : at + size])
        at = min(len(stream), at + size)
        passed.append((at, len(link.line.out)))
    link.editor.end()
    check(messages, link, passed)


def test_a_byte_that_no_receipt_explains_is_found() -> None:
    """The helper `check` fails on an extra flipped bit and on a missing receipt."""
    link = Link(find_wire("http1"))
    link.add("bitflip", {**HTTP, "field": "body", "bit": 0})
    message = request(Choices(b"\1\1\5\1"))
    link.send(message)
    check([message], link, [(len(message), len(message))])
    link.line.out[-1] ^= 1
    with pytest.raises(AssertionError):
        check([message], link, [])
    link.line.out[-1] ^= 1
    link.book.records.clear()
    with pytest.raises(AssertionError):
        check([message], link, [])


ONE, TWO = (
    b"PUT /%d HTTP/1.1\r\nX-A: 1\r\nX-B: 2\r\nContent-Length: 9\r\n\r\n@inebytes" % number
    for number in (1, 2)
)


def passed_on(*toxics: tuple[str, dict[str, Any]]) -> tuple[bytes, list[str], list[str]]:
    """What two requests in one segment become, the toxics with a receipt, and those that missed."""
    link = Link(find_wire("http1"))
    for kind, attributes in toxics:
        link.add(kind, {**HTTP, **attributes})
    link.send(ONE + TWO)
    missed = [event.toxic or "" for event in link.events.records if event.event == "missed"]
    return bytes(link.line.out), [receipt.toxic for receipt in link.book.records], missed


def test_toxics_of_one_message_act_on_what_the_one_before_left() -> None:
    """Toxics on one message apply in turn (drop two headers, then duplicate),
    and leave the next request alone.
    """
    toxics = ("drop_header", {"name": "X-A"}), ("drop_header", {"name": "X-B"}), ("duplicate", {})
    out, receipts, missed = passed_on(*toxics)
    assert out == ONE.replace(b"X-A: 1\r\nX-B: 2\r\n", b"") * 2 + TWO
    assert receipts == ["drop_header-0", "drop_header-1", "duplicate-2"]
    assert missed == []


def test_one_that_cannot_act_leaves_the_message_to_the_others() -> None:
    """A toxic that cannot act reports a miss instead of waiting for the next message,
    and the others still act.
    """
    out, receipts, missed = passed_on(("drop_header", {"name": "X-A"}), ("truncate", {"bytes": 99}))
    assert out == ONE.replace(b"X-A: 1\r\n", b"") + TWO
    assert (receipts, missed) == (["drop_header-0"], ["truncate-1"])


@pytest.mark.parametrize(
    ("kind", "attributes", "left"),
    [("loss", {}, TWO), ("truncate", {"bytes": 0}, ONE[:-9]), ("stale", {"ordinal": 1}, ONE + ONE)],
)
def test_a_flip_that_never_left_has_no_receipt(
    kind: str, attributes: dict[str, Any], left: bytes
) -> None:
    """Another toxic kept its message back, or cut it off."""
    flip = "bitflip", {"field": "body", "bit": 0, "ordinal": attributes.get("ordinal", 0)}
    assert passed_on(flip, (kind, attributes)) == (left, [f"{kind}-1"], ["bitflip-0"])


def test_a_flip_behind_a_stale_message_hits_that() -> None:
    """A flip after `stale` hits the old message, since toxics act in order."""
    out, receipts, missed = passed_on(
        ("stale", {"ordinal": 1}), ("bitflip", {"field": "body", "bit": 0, "ordinal": 1})
    )
    assert out == ONE + ONE.replace(b"@", b"A")
    assert (receipts, missed) == (["stale-0", "bitflip-1"], [])


def test_two_repaired_flips_share_one_checksum() -> None:
    """Two repaired flips in one frame give one valid checksum, and the next frame is unchanged."""
    link = Link(SUMMED)
    for bit in (0, 9):
        link.add(
            "bitflip", {"wire": "summed", **FRAME, "field": "payload", "bit": bit, "repair": True}
        )
    frames = [bytearray(b"\0\0\0\7\0\0\0\0" + payload) for payload in (b"@@@", b"AB@", b"xyz")]
    assert all(SUMMED.reseal(one) for one in frames)
    link.send(frames[0] + frames[2])
    assert link.line.out == frames[1] + frames[2]
    assert all((receipt.flip or "").endswith("/repair") for receipt in link.book.records)


def test_a_flip_that_waits_with_its_message_is_missed_if_the_connection_ends() -> None:
    """A flip counts as missed if the connection ends while its message is held back."""
    link = Link(find_wire("http1"))
    link.add("bitflip", {**HTTP, "field": "body", "bit": 0})
    link.add("swap", HTTP)
    link.send(ONE)
    link.editor.drop()
    assert link.line.out == b""
    assert not link.book.records
    assert {event.toxic for event in link.events.records if event.event == "missed"} == {
        "bitflip-0",
        "swap-1",
    }


def test_fields_of_two_wires_may_share_a_name() -> None:
    """Both read a `payload` that comes in pieces.

    The one behind the head of a message is hit where it was aimed.
    """

    class Headed:
        """Four bytes, then a payload without a known length."""

        name = "headed"
        was_read = False

        def read(self, data: bytes) -> Message | Part | int:
            if self.was_read:
                return Part(len(data), "payload", 0, len(data))
            self.was_read = True
            return Message("m", 4, (Field("payload", 4, None),), open=True)

        def open(self) -> Conversation:
            return Conversation(self, self)

    link = Link(find_wire("turns"), Headed())
    link.add("bitflip", {"wire": "headed", "message": "m", "field": "payload", "bit": 8 * 30})
    link.send(b"HEAD" + b"@" * 16)
    link.send(b"@" * 20)
    assert link.line.out == b"HEAD" + b"@" * 30 + b"A" + b"@" * 5


def test_bytes_are_held_for_two_seconds_after_the_latest() -> None:
    """Later bytes extend the wait, but no further than that."""
    link = Link(find_wire("http1"))
    link.add("duplicate", HTTP)
    link.send(ONE[:-2])
    link.line.wait(0.5)
    link.send(ONE[-2:-1])
    link.line.wait(1.75)
    assert link.line.out == b""
    link.line.wait(0.25)
    assert link.line.out == ONE[:-1]


def test_a_random_flip_is_in_the_field_that_its_id_names() -> None:
    """Of several fields with one name, an id means the first."""
    sent = b"GET / HTTP/1.1\r\nX-A: 1\r\nX-A: %b\r\n\r\n" % (b"2" * 99)
    link = Link(find_wire("http1"))
    link.add("bitflip", {**HTTP, "rate": 1.0})
    for index in range(9):
        link.send(sent.replace(b"/", b"/%d" % index, 1))
    assert len(link.book.records) == 9
    assert {one.field_size for one in link.book.records if one.field == "header.x-a"} == {1}


def test_an_endless_message_takes_no_memory() -> None:
    """A stream of events goes on after its flip."""
    link = Link(find_wire("http1"))
    link.add("bitflip", {**HTTP, "field": "body", "bit": 0})
    link.send(b"PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n" + b"1\r\n@\r\n" * 50)
    assert [len(edit.runs["body"]) for edit in link.editor.open.values()] == [1]
    assert link.line.out.count(b"A") == 1


@pytest.mark.parametrize(
    ("attributes", "flip"),
    [({"field": "body"}, "1/a:b/up/request/0/truncate:1"), ({"field": "target"}, "")],
)
def test_a_flip_id_only_cuts_a_body(attributes: dict[str, Any], flip: str) -> None:
    """It cannot name another field, so the receipt has none."""
    link = Link(find_wire("http1"))
    link.add("truncate", {**HTTP, "bytes": 1, **attributes})
    link.send(ONE)
    assert [receipt.flip for receipt in link.book.records] == [flip]


def connections(kind: str, attributes: dict[str, Any], count: int) -> list[Link]:
    """Connections that share a toxic."""
    links = [Link(find_wire("http1")) for _ in range(count)]
    toxic = links[0].add(kind, {**HTTP, **attributes})
    for index, link in enumerate(links):
        link.line.number = index
        link.editor.arm([toxic])
    return links


def test_a_swap_has_one_partner_and_one_flip_id() -> None:
    """Of two messages that begin while one waits, the slower one passes at once.

    The id names the one that waited.
    """
    first, slow, fast = connections("swap", {}, 3)
    first.send(ONE)
    slow.send(TWO[:-1])
    fast.send(TWO)
    slow.send(TWO[-1:])
    first.line.wait(0)
    assert [link.line.out for link in (first, slow, fast)] == [TWO, TWO, ONE]
    flips = [[receipt.flip for receipt in link.book.records] for link in (first, slow, fast)]
    assert flips == [["1/a:b/up/request/0/swap"], [], [""]]


@pytest.mark.parametrize("control", [False, True])
def test_reorder_holds_back_only_what_it_is_aimed_at(control: bool) -> None:
    """A control is not held back, nor is a message that comes after another has waited in vain."""
    (link,) = connections("reorder", {"control": control}, 1)
    link.send(ONE)
    assert link.line.out == (ONE if control else b"")
    link.line.wait(1)
    link.send(TWO)
    assert link.line.out == ONE + TWO
    assert [receipt.control for receipt in link.book.records] == [True] * control
