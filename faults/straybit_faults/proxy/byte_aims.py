"""Finds the bytes of toxics that are aimed by offset or by content, regardless of messages."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from straybit_faults.aim import keep_beginning
from straybit_faults.draw import draw
from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.patcher import Patcher
from straybit_faults.proxy.reader import ENDLESS
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.toxics import Content, Matcher
from straybit_faults.toxics.content import Decision
from straybit_faults.toxics.copies import FieldPiece
from straybit_faults.wire import Field, Message


class _CopiedId(NamedTuple):
    """An id that was changed in the last read, and how much the receiver had sent by then."""

    text: bytes
    answered: int


class ByteAims:
    """Adds the patches of such toxics, in one direction of one connection."""

    def __init__(self, record: Recorder, patcher: Patcher) -> None:
        self.searching: dict[Matcher, bytes] = {}
        """Toxics that search all bytes for their content,
        each with the last bytes if the content may begin there.
        """
        self._copied_ids: dict[Matcher, _CopiedId] = {}
        self._record = record
        self._patcher = patcher

    def arm(self, matchers: Iterable[Matcher]) -> None:
        """Replace the toxics that search."""
        kept = {one: self.searching.get(one, b"") for one in matchers if one.attributes.searches}
        self.searching.clear()
        self.searching.update(kept)

    def aim_at_offset(self, matcher: Matcher, base: int) -> None:
        """Add the patch of a toxic whose offset has not passed: it is `base` or more."""
        toxic: Content = matcher.attributes
        connection = self._record.stream.number - matcher.since
        if (
            toxic.offset is not None
            and toxic.offset >= base
            and toxic.connection in (None, connection)
        ):
            self._aim_at_bytes(matcher, toxic.offset, 1, f"{connection}/{toxic.offset}")

    def search(self, matcher: Matcher, data: bytes, start: int, *, answered: int = 0) -> bool:
        """Search the bytes at stream offset `start`, and return whether the toxic will act.

        No byte is held back for that, so a flip may be too late if two reads split it.
        `answered` is the number of bytes that the receiver has sent.
        """
        toxic: Content = matcher.attributes
        before = self.searching[matcher]
        searched = before + data
        place = matcher.look(searched, len(before))
        self.searching[matcher] = keep_beginning(toxic.content, searched)
        if place is None:
            # The head and the body of a message may come apart. After an answer, it is a retry.
            copied = self._copied_ids.pop(matcher, None)
            if copied is None or copied.answered != answered:
                return False
            return self._aim_at_copies(matcher, copied, data, start)

        offset = start - len(before)
        self._aim_at_bytes(matcher, offset + place.start, len(place), str(matcher.seen))
        if text := toxic.copied_id(searched[place.start :]):
            copied = self._copied_ids[matcher] = _CopiedId(text, answered)
            self._aim_at_copies(matcher, copied, searched[place.stop :], offset + place.stop)
        return True

    def _aim_at_copies(self, matcher: Matcher, copied: _CopiedId, data: bytes, start: int) -> bool:
        length = len(matcher.attributes.content)
        places = [found.start() for found in re.finditer(re.escape(copied.text), data)]
        for place in places:
            self._aim_at_bytes(matcher, start + place, length, str(matcher.seen))
        return bool(places)

    def _aim_at_bytes(self, matcher: Matcher, start: int, length: int, identity: str) -> None:
        """Treat the bytes from stream offset `start` on as a toxic's field.

        `identity` selects its random numbers.
        """
        toxic: Content = matcher.attributes
        one = draw(toxic.seed, self._record.stream.direction, f"{self._record.proxy}/{identity}")
        step = Alteration(
            matcher, Decision(0, toxic.control, (one,) * toxic.drawn), field=Field("", 0, length)
        )
        self._patcher.place(step, start, FieldPiece(0, 0, length))

    def name_found(self, message: Message | None, start: int) -> None:
        """Record the message and field of matched content, if it lies in this message."""
        for offset, _, step in self._patcher.patches:
            at = offset - start
            if (
                message
                and step.toxic.searches
                and 0 <= at < (ENDLESS if message.open else message.size or ENDLESS)
            ):
                sizes = {
                    one: ENDLESS if one.length is None else one.length for one in message.fields
                }
                around = (one for one, size in sizes.items() if one.at <= at < one.at + size)
                step.found_in = message, min(around, key=sizes.__getitem__, default=None)
