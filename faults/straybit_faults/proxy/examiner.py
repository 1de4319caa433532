"""Find the bit of a value as its message passes, for toxics that are aimed at values.

Theory of operation.
The value may be compressed, or depend on later members, so the editor holds a message back until
it is complete or its first `MAX_EXAMINED` bytes are there. If the sender pauses, as in a stream or
before `100 Continue`, the part so far is examined and passed on, and the rest when it comes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from straybit_faults.about import WholeMessage, clip_fields
from straybit_faults.identity import matches
from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.reader import ENDLESS, Reader
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.toxics import Matcher, Timer
from straybit_faults.toxics.content import Change, Content, Decision
from straybit_faults.toxics.copies import FieldPiece
from straybit_faults.values.flips import message_bit, ranked_flips
from straybit_faults.values.leaf import LARGEST, Leaf
from straybit_faults.values.places import all_leaves, find_packed
from straybit_faults.wire import Message, Part

MAX_EXAMINED = LARGEST + 16_384
"""Number of bytes of a message that are examined: one large value, and a head before it."""
PAUSE_S = 0.25
"""How long to wait for the rest of a message."""
UNKNOWN_PROTOCOL_PAUSE_S = 0.005
"""The same if the end of a message only shows when the other side answers."""

Place = Callable[[Alteration, int, FieldPiece], None]
"""Adds the patches of a step for a piece of the message that begins at a stream offset."""


@dataclass(eq=False)
class _Examination:
    """A message from stream offset `start` to `end`.

    `ordinals` has the toxics that want it, each with the number of their earlier messages.
    `pieces` locates its content in `data`, without separators such as the sizes of chunks.
    The first `examined` bytes of `data` had `counted` places for each toxic.
    """

    reader: Reader
    message: Message
    start: int
    end: int
    ordinals: dict[Matcher, int]
    pieces: list[tuple[int, int]]
    data: bytearray = field(default_factory=bytearray)
    examined: int = 0
    is_taken: bool = False
    counted: Counter[Matcher] = field(default_factory=Counter)

    @property
    def is_complete(self) -> bool:
        return len(self.data) >= min(self.end - self.start, MAX_EXAMINED)

    def content(self) -> bytes:
        return b"".join(self.data[at : at + length] for at, length in self.pieces)

    def offset_of(self, byte: int) -> int:
        """Return the offset in `data` of a byte of the content."""
        for at, length in self.pieces:
            if byte < length:
                return at + byte
            byte -= length
        raise IndexError(byte)


class Examiner:
    """Examines the messages of one direction of one connection.

    `resume` makes the editor pass on what is no longer held back.
    """

    def __init__(self, record: Recorder, place: Place, resume: Callable[[], None]) -> None:
        self._record = record
        self._place = place
        self._resume = resume
        self.pending: list[_Examination] = []
        self._timer: Timer | None = None

    @property
    def barrier(self) -> int:
        """The stream offset from which bytes must be held back."""
        return min((one.start + one.examined for one in self.pending), default=ENDLESS)

    def begin(
        self, reader: Reader, start: int, message: Message, toxics: Sequence[Matcher]
    ) -> None:
        """Hold a message back if one of the toxics may find its value in it."""
        ordinals = {}
        for matcher in toxics:
            if seeks_value_in(matcher, reader.wire.name, message):
                ordinals[matcher] = matcher.state.get("messages", 0)
                matcher.state["messages"] = ordinals[matcher] + 1
        if ordinals:
            size = ENDLESS if message.size is None else message.size
            end = ENDLESS if message.open else start + size
            self.pending.append(_Examination(reader, message, start, end, ordinals, [(0, size)]))

    def extend(self, reader: Reader, start: int, part: Part) -> None:
        """Record a part of an open message."""
        for one in self.pending:
            if one.reader is reader and one.message.open and one.end == ENDLESS:
                one.pieces.append((start - one.start + part.at, part.length))
                if part.last:
                    one.end = start + part.size

    def collect(self, held: bytearray, base: int) -> None:
        """Examine the messages that `held` completes. It begins at stream offset `base`."""
        has_grown = False
        for one in tuple(self.pending):
            first = one.start + len(one.data) - base
            last = min(one.end, one.start + MAX_EXAMINED) - base
            more = held[first:last] if first >= 0 else b""
            has_grown |= bool(more)
            one.data += more
            if one.is_complete:
                self.pending.remove(one)
                self._examine(one)
        if has_grown and self.pending:
            self._wait()

    def stop(self, toxics: Sequence[Matcher] = ()) -> None:
        """Forget all toxics except these, without examining anything."""
        for one in self.pending:
            one.ordinals = {key: one.ordinals[key] for key in toxics if key in one.ordinals}
        self.pending = [one for one in self.pending if one.ordinals]

    def examine_all(self) -> None:
        """Examine what has arrived of all messages, and no longer hold that back."""
        for one in tuple(self.pending):
            self._examine(one)
            if not any(map(_is_waiting, one.ordinals)):
                self.pending.remove(one)

    def _wait(self) -> None:
        def on_pause() -> None:
            if self.pending:
                self.examine_all()
                self._resume()

        if self._timer is not None:
            self._timer.cancel()
        is_unknown = self.pending[0].reader.wire.anywhere
        pause_s = UNKNOWN_PROTOCOL_PAUSE_S if is_unknown else PAUSE_S
        stream = self._record.stream
        self._timer = stream.at(stream.now() + pause_s, on_pause)

    def _examine(self, one: _Examination) -> None:
        if one.examined == len(one.data):
            return
        one.examined = len(one.data)
        content = one.content()
        whole = WholeMessage(
            direction=self._record.stream.direction,
            kind=one.message.kind,
            identity=one.message.identity or one.message.kind,
            data=content,
            fields=tuple(clip_fields(one.message.fields, len(content))),
        )
        try:
            leaves = all_leaves(one.reader.wire.name, whole)
        except Exception as error:  # a user's wire may fail, and the bytes must go on
            self._record.lost(one.reader.wire.name, f"its values cannot be read: {error!r}")
            return
        for matcher in filter(_is_waiting, one.ordinals):
            takes_turns = bool(matcher.attributes.group and not matcher.attributes.content)
            if takes_turns and one.is_taken:
                continue
            places = list(_places(matcher.attributes, whole, leaves))
            new = places[one.counted[matcher] :]
            one.counted[matcher] += len(new)
            index = (matcher.attributes.ordinal or 0) - matcher.seen
            matcher.add_seen(len(new))
            if index < len(new):
                one.is_taken |= takes_turns
                self._flip(one, matcher, whole, new[index])

    def _flip(self, one: _Examination, matcher: Matcher, whole: WholeMessage, leaf: Leaf) -> None:
        toxic = matcher.attributes
        step = Alteration(matcher, Decision(one.ordinals[matcher], toxic.control), one.message)
        flips = ranked_flips(whole, leaf)
        step.field = one.message.field(leaf.field)
        if not flips or step.field is None:
            self._record.missed(step, f"no flip leaves {leaf.path} plausible")
            return
        flip = flips[toxic.choice % len(flips)]
        step.value = (leaf.path, flip)
        byte, bit = divmod(message_bit(step.field, flip.bit), 8)
        in_field = byte - step.field.at
        step.waiting = [Change(in_field, 1 << bit)]
        self._place(step, one.start, FieldPiece(in_field, one.offset_of(byte), 1))


def seeks_value_in(matcher: Matcher, wire: str, message: Message) -> bool:
    """Return whether a toxic may still find its value in a message."""
    return _is_waiting(matcher) and _wants(matcher.attributes, wire, message)


def _is_waiting(matcher: Matcher) -> bool:
    """Return whether a toxic is aimed at a value whose place has not passed yet."""
    toxic: Content = matcher.attributes
    return toxic.value_aim is not None and matcher.seen <= (toxic.ordinal or 0)


def _wants(toxic: Content, wire: str, message: Message) -> bool:
    message = message.select(toxic.message, toxic.identity)
    if toxic.wire not in (None, wire) or toxic.message not in (None, message.kind):
        return False
    return toxic.identity is None or matches(toxic.identity, message.identity or "")


def _places(toxic: Content, message: WholeMessage, leaves: Sequence[Leaf]) -> Iterator[Leaf]:
    assert toxic.value_aim is not None
    equal = toxic.value_aim.select(message.data, leaves)
    for match in equal:
        leaf = match.leaf
        # A toxic that is aimed at a text has counted its plain occurrences already.
        is_plain = not leaf.steps and toxic.content in leaf.bytes_in(message.data)
        if not toxic.content or (match.scale == 1 and not is_plain):
            yield leaf
    if toxic.content:
        counted = {match.whole for match in equal}
        yield from find_packed((leaf for leaf in leaves if leaf not in counted), toxic.content)
