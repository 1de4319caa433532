"""A flip in a random conversation hits the message that its receipt names,
or nothing, and then there is a reason.
"""

from __future__ import annotations

import os
import random
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from conversations import DOWN, UP, Said, Script, http, postgres, resp
from lines import Choices, Line
from seeds import with_seeds

from straybit_faults.identity import matches
from straybit_faults.proxy.editor import Editor
from straybit_faults.proxy.events import EventLog, Log
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import TOXICS, Matcher
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire

EXAMPLES = int(os.environ.get("STRAYBIT_EXAMPLES", "300"))
CONVERSATIONS: dict[str, Callable[[Choices], Script]] = {
    "http1": http,
    "resp": resp,
    "postgres": postgres,
}
INCOMPLETE = ("enough of its message came to read it", "ended within a message")
"""Reasons that are right if a message stops in its middle, for a while or for ever."""


class Aim(NamedTuple):
    """One bit of one message."""

    direction: Direction
    message: str
    identity: str | None
    ordinal: int
    field: str
    bit: int

    def target(self, script: Script, since: int) -> Said | None:
        """Return the message that the aim means,
        if messages from stream offset `since` on count.
        """
        found = [
            said
            for said in script.messages
            if (said.direction, said.kind) == (self.direction, self.message)
            and said.start >= since
            and (self.identity is None or matches(self.identity, said.identity or ""))
        ]
        return found[self.ordinal] if self.ordinal < len(found) else None


def aim_at(script: Script, choices: Choices) -> Aim:
    """Choose a bit of some message, and one of the ways to say which one it is."""
    said = choices.of([one for one in script.messages if one.fields])
    name = choices.of(sorted(said.fields))
    bit = 8 * choices.below(max(1, len(said.fields[name]))) + choices.below(8)
    identity = choices.of((None, said.identity, said.identity))
    return Aim(said.direction, said.kind, identity, choices.of((0, 0, 0, 1, 2)), name, bit)


class Talk:
    """Both directions of a connection whose protocol is known, as a proxy reads them."""

    def __init__(self, wire: str) -> None:
        self.book: Log[Receipt] = Log()
        self.events = EventLog()
        self.lines = {direction: Line(direction) for direction in (UP, DOWN)}
        self.editors: dict[Direction, Editor] = {}
        conversation = find_wire(wire).open()
        for direction, parser in ((UP, conversation.up), (DOWN, conversation.down)):
            line: Any = self.lines[direction]
            editor = self.editors[direction] = Editor(Recorder(line, self.book, self.events, "a:b"))
            editor.next = line
            editor.follow(find_wire(wire), parser)

    def reasons(self, wire: str, direction: Direction) -> list[str]:
        """Why nothing was changed, as users read it."""
        missed = [event.reason or "" for event in self.events.records if event.event == "missed"]
        record = self.editors[direction].record
        return [
            *missed,
            *(found[wire] for found in (record.unread, record.unnamed) if wire in found),
        ]


@pytest.mark.parametrize("wire", CONVERSATIONS)
@with_seeds(quick=60, total=EXAMPLES)
def test_a_flip_hits_the_message_that_its_receipt_names(seeds: range, wire: str) -> None:
    """A flip hits the message in its receipt for any cuts, time of arming,
    and end of the connection.
    """
    for seed in seeds:
        try:
            play(wire, Choices(random.Random(seed).randbytes(600)))
        except AssertionError as error:
            raise AssertionError(f"conversation {seed} in {wire}: {error}") from error


def play(wire: str, choices: Choices) -> None:
    """Play a conversation through the editors of both directions, with one flip."""
    script = CONVERSATIONS[wire](choices)
    aim = aim_at(script, choices)
    sends = (
        script.sends if choices.below(5) else script.sends[: 1 + choices.below(len(script.sends))]
    )
    armed = choices.of((0, 0, choices.below(len(sends))))
    talk, sent, since = Talk(wire), {UP: bytearray(), DOWN: bytearray()}, 0
    for index, (direction, text) in enumerate(sends):
        if index == armed:
            since = len(sent[aim.direction])
            toxic = TOXICS["bitflip"](
                wire=wire, **{k: v for k, v in aim._asdict().items() if k != "direction"}
            )
            talk.editors[aim.direction].arm(
                [Matcher("a:b", "flip", "bitflip", aim.direction, toxic)]
            )
        at = 0
        while at < len(text):
            size = choices.of((len(text), len(text), 1, 7, 40))
            talk.editors[direction].push(memoryview(bytearray(text[at : at + size])))
            at += size
        sent[direction] += text
        if choices.below(12) == 1:
            for line in talk.lines.values():
                line.wait(3.0)
    for editor in talk.editors.values():
        editor.end()
    check(script, aim, since, talk, sent, wire)


def check(
    script: Script, aim: Aim, since: int, talk: Talk, sent: dict[Direction, bytearray], wire: str
) -> None:
    """The one changed bit is where the receipt says, and belongs to the message that was meant."""
    changes = {
        (way, at): before ^ after
        for way in (UP, DOWN)
        for at, (before, after) in enumerate(zip(sent[way], talk.lines[way].out, strict=True))
        if before != after
    }
    target, reasons = aim.target(script, since), talk.reasons(wire, aim.direction)
    places = target.fields.get(aim.field, []) if target is not None else []
    place = places[aim.bit // 8] if aim.bit // 8 < len(places) else None
    for receipt in talk.book.records:
        assert target is not None
        assert changes == {(aim.direction, place): 1 << aim.bit % 8}
        assert (receipt.offset, receipt.field) == (place, aim.field)
        assert receipt.identity == target.identity or (script.doubts and receipt.identity is None)
    if not talk.book.records:
        assert not changes
        has_come = place is not None and place < len(sent[aim.direction])
        is_told = any(script.doubts or reason.endswith(INCOMPLETE) for reason in reasons)
        assert not has_come or is_told, (reasons, aim)
