"""Finds the bytes of toxics that are aimed by offset or by content, regardless of messages."""

from __future__ import annotations

from collections.abc import Iterable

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


class ByteAims:
    """Adds the patches of such toxics, in one direction of one connection."""

    def __init__(self, record: Recorder, patcher: Patcher) -> None:
        self.searching: dict[Matcher, bytes] = {}
        """Toxics that search all bytes for their content,
        each with the last bytes if the content may begin there.
        """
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

    def search(self, matcher: Matcher, data: bytes, start: int) -> bool:
        """Search the bytes at stream offset `start`, and return whether the toxic will act.

        No byte is held back for that, so a flip may be too late if two reads split it.
        """
        toxic: Content = matcher.attributes
        before = self.searching[matcher]
        place = matcher.look(before + data, len(before))
        self.searching[matcher] = keep_beginning(toxic.content, before + data)
        if place is not None:
            self._aim_at_bytes(
                matcher, start - len(before) + place.start, len(place), str(matcher.seen)
            )
        return place is not None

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
