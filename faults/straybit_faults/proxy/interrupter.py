"""Carries out the toxics that interrupt a connection at a message.

Such a toxic puts a `Mark` at a stream offset: in its message, at the start, or at the end.
The editor passes on the bytes before the mark, and then lets the toxic act.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Collection
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.error_inserter import AwaitedReply, ErrorInserter
from straybit_faults.proxy.reader import ENDLESS, Reader
from straybit_faults.proxy.recorder import EditorStream, Recorder
from straybit_faults.proxy.staller import Staller
from straybit_faults.toxics import Matcher, Next
from straybit_faults.toxics.disconnect import Disconnect
from straybit_faults.toxics.error_reply import ErrorReply
from straybit_faults.toxics.hold import Hold
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.outage import Outage
from straybit_faults.toxics.server_error import ServerError
from straybit_faults.toxics.stall import Stall
from straybit_faults.wire import BaseWire, Direction, Message, Part
from straybit_faults.wires.adapters import unwrap

_HEAD = 9  # bytes of a message that an error reply needs: the head of an HTTP/2 frame
_PATIENCE_S = 2.0  # how long an error reply waits for the end of another message
_TOO_SHORT = "its message ended before the place of the cut"
_SIMULATED = "a simulated link cannot do this; it needs the backend `process`"


class EditedConnection(Protocol):
    """The connection whose bytes an editor changes."""

    def hang_up(self) -> None:
        """Pass on nothing more, and close both ends once they have got what was passed on."""

    def start_outage(self, matcher: Matcher) -> None:
        """Close the other connections of the toxic's links, and reset new ones."""

    def remove_reply(self, wire: BaseWire, request: bytes, *, after: int) -> None:
        """Remove the reply to a duplicated request, which comes `after` that many more replies."""


class InterruptedEditor(Protocol):
    """What an interrupter needs of its `Editor`, where the members are described."""

    record: Recorder
    stream: EditorStream
    base: int
    out: int
    kept: bytearray
    discarded_until: int
    inserter: ErrorInserter | None
    next: Next
    interrupter: Interrupter
    connection: EditedConnection | None

    @property
    def back(self) -> InterruptedEditor | None:
        """The editor of the other direction."""

    def reader_of(self, wire: BaseWire) -> Reader | None:
        """Return the reader of a wire."""

    def release_until(self, stop: int) -> None:
        """Pass on the bytes before a stream offset."""

    def send(self, data: memoryview) -> None:
        """Pass on other bytes."""

    def stall(self, seconds: float) -> Staller:
        """Pass on nothing for a while."""

    def silence(self) -> None:
        """Pass on nothing more."""


@dataclass(eq=False)
class Mark:
    """The stream offset `at` which a toxic acts; its message begins at `start`.

    A mark with a `reply` is the place for an error whose request was dropped already.
    """

    at: int
    start: int
    step: Alteration
    reader: Reader
    reply: bytes = b""

    @property
    def is_hold(self) -> bool:
        """Whether the toxic will hold its message."""
        return isinstance(self.step.toxic, Hold) and not self.step.decision.control

    def rank(self) -> tuple[int, bool]:
        """Return the key by which marks are sorted: at one offset, a hold comes first."""
        return self.at, not self.is_hold


class Interrupter:
    """The marks of one direction of one connection, in the order of the stream."""

    def __init__(self, editor: InterruptedEditor) -> None:
        self.marks: list[Mark] = []
        self._editor = editor
        self._record = editor.record

    def arm(self, matchers: Collection[Matcher]) -> None:
        """Give the replies an inserter for as long as these toxics, or earlier ones, need it."""
        replies = self._editor.back
        if replies is None:
            return
        if any(_has_stand_in(matcher.attributes) for matcher in matchers):
            replies.inserter = replies.inserter or ErrorInserter()
        elif replies.inserter is not None and not replies.inserter.awaited:
            replies.inserter = None

    def begin(self, reader: Reader, start: int, message: Message, step: Alteration) -> None:
        """Mark where a toxic acts on a message that begins, or report why it cannot."""
        toxic = step.toxic
        assert isinstance(toxic, Interruption)
        try:
            self._check(reader, message, toxic)
        except ValueError as error:
            self._record.missed(step, str(error))
            return
        at = start + toxic.bytes if isinstance(toxic, Disconnect) else start
        if toxic.acts_after:
            at = ENDLESS if message.open or message.size is None else start + message.size
        mark = Mark(at, start, step, reader)
        if not (mark.is_hold and any(other.rank() == mark.rank() for other in self.marks)):
            self._add(mark)

    def extend(self, reader: Reader, start: int, part: Part) -> None:
        """Move the marks that wait for the end of an open message, if this part ends it."""
        # A wire without framing only finds an end after the answer, so its first part must do.
        if part.last or reader.wire.anywhere:
            self.end_message(start + part.size, reader)

    def end_message(self, end: int, reader: Reader | None = None) -> None:
        """Move the marks that wait for the end of a message to the stream offset `end`."""
        for mark in tuple(self.marks):
            if reader not in (None, mark.reader):
                continue
            if mark.at == ENDLESS:
                mark.at = end
            elif isinstance(mark.step.toxic, Disconnect) and mark.start < end <= mark.at:
                self.marks.remove(mark)
                self._record.missed(mark.step, _TOO_SHORT)
        self.marks.sort(key=Mark.rank)

    def cancel(self, reason: str, keep: Collection[Matcher] = ()) -> None:
        """Report the toxics that have not acted as missed, except for those in `keep`."""
        for mark in tuple(self.marks):
            if mark.step.matcher not in keep and not mark.reply:
                self.marks.remove(mark)
                self._record.missed(mark.step, reason)

    def act(self) -> None:
        """Pass on the bytes before the first mark, and let its toxic act."""
        editor, mark = self._editor, self.marks[0]
        step, toxic = mark.step, mark.step.toxic
        assert isinstance(toxic, Interruption)
        is_delivered = toxic.acts_after and mark.at > editor.base
        if is_delivered:
            self.marks.remove(mark)
            self._record.interrupted(step, mark.start, last=editor.out + mark.at - editor.base - 1)
        editor.release_until(mark.at)
        if not is_delivered:
            if mark not in self.marks:  # the connection broke during sending
                return
            self.marks.remove(mark)
        self._interrupt(mark, toxic)

    def _interrupt(self, mark: Mark, toxic: Interruption) -> None:
        editor, step = self._editor, mark.step
        if isinstance(toxic, ServerError) and _has_stand_in(toxic) and not step.decision.control:
            self._send_stand_in(mark, toxic)
            return
        if isinstance(toxic, Hold) and mark.is_hold:
            receipt = self._record.interrupted(step, mark.start)
            editor.stall(toxic.timeout / 1000).allow_release(step.matcher, receipt)
            return
        if not step.is_over:
            passes = step.decision.control or toxic.acts_after or isinstance(toxic, Stall)
            self._record.interrupted(step, mark.start, dropped=not passes)

        if step.decision.control:
            return
        if isinstance(toxic, Stall):
            editor.stall(toxic.delay / 1000)
        elif isinstance(toxic, ErrorReply | ServerError):
            self._send_error(mark, toxic)
        else:
            self.hang_up()
        if isinstance(toxic, Outage) and self._editor.connection is not None:
            self._editor.connection.start_outage(step.matcher)

    def _add(self, mark: Mark) -> None:
        insort(self.marks, mark, key=Mark.rank)

    def _check(self, reader: Reader, message: Message, toxic: Interruption) -> None:
        """Raise ValueError if the toxic cannot act on this message."""
        direction = self._editor.stream.direction
        if isinstance(toxic, Outage | ServerError) and self._editor.connection is None:
            raise ValueError(_SIMULATED)
        size = ENDLESS if message.open or message.size is None else message.size
        if isinstance(toxic, Disconnect) and 0 < size <= toxic.bytes:
            raise ValueError(_TOO_SHORT)
        if isinstance(toxic, ErrorReply):
            toxic.check_message(message, direction)
        if direction is Direction.DOWN or not isinstance(toxic, ErrorReply | ServerError):
            return
        if self._editor.back is None:
            raise ValueError(_SIMULATED)
        replies = self._editor.back.reader_of(reader.wire)
        if replies is None:
            raise ValueError("the replies on its connection cannot be read")
        if _has_stand_in(toxic):
            if size == ENDLESS:
                raise ValueError("the size of the request is not known")
        elif (reader.parser.unanswered or 0) > 1 or replies.parser.is_open:
            raise ValueError("an earlier request on its connection still waits for its reply")

    def _send_stand_in(self, mark: Mark, toxic: ServerError) -> None:
        """Replace a request by its stand-in, and arrange for the reply to become the error."""
        editor, message, recipe = self._editor, mark.step.message, toxic.recipe
        inserter = None if editor.back is None else editor.back.inserter
        if message is None or inserter is None or recipe.stand_in is None:
            raise AssertionError("`arm` and `begin` have checked these")
        if mark.start < editor.discarded_until:
            self._record.missed(mark.step, "another toxic has replaced the request")
            return
        try:
            stand_in = recipe.stand_in(message.kind, unwrap(mark.reader.parser))
        except ValueError as error:
            self._record.missed(mark.step, str(error))
            return
        write_receipt = partial(self._record.interrupted, mark.step, mark.start, dropped=True)
        hang_up = self.hang_up if recipe.hangs_up else None
        inserter.awaited.append(AwaitedReply(stand_in.reply, recipe.reply, write_receipt, hang_up))
        editor.discarded_until = mark.start + (message.size or 0)
        editor.send(memoryview(stand_in.request))

    def _send_error(self, mark: Mark, toxic: ErrorReply | ServerError) -> None:
        """Send the error to the caller, between two messages, and hang up."""
        editor, message = self._editor, mark.step.message
        assert message is not None
        down = editor if editor.stream.direction is Direction.DOWN else editor.back
        assert down is not None
        if isinstance(toxic, ServerError):
            reply = toxic.recipe.reply
        else:
            head = bytes(editor.kept[:_HEAD])
            reply = mark.reply or toxic.build_reply(message, head, is_first=down.out == 0)
        reader = None if down is editor else down.reader_of(mark.reader.wire)
        if reader is not None and down.base < reader.at:
            # The caller is in the middle of another message, so the error goes behind that.
            editor.silence()
            down.interrupter._add(Mark(reader.at, mark.start, mark.step, reader, reply))
            down.stream.at(down.stream.now() + _PATIENCE_S, self.hang_up)
            return
        down.send(memoryview(reply))
        self.hang_up()

    def hang_up(self) -> None:
        """Close the connection once its receiver has got what was passed on."""
        if self._editor.connection is not None:
            self._editor.connection.hang_up()
            return
        self._editor.silence()
        self._editor.stream.closing = True
        self._editor.next.end()


def _has_stand_in(toxic: object) -> bool:
    return isinstance(toxic, ServerError) and toxic.recipe.stand_in is not None
