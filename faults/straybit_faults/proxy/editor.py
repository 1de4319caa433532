"""The editor: the stage in which wires find messages and toxics change their content.

Theory of operation.
The editor receives bytes in a buffer that may be changed in place,
and passes them on in the same order.
A `Reader` for each wire determines which bytes belong to which message.
When a message begins, every toxic aimed at that wire decides about it,
and the decisions form one `Edit`.
Toxics that only change bytes need not wait for the rest of the message:
they add patches, each for one offset of the stream, which are applied when the byte is passed on.
If one toxic needs the complete message, the message is held until it is complete;
then all toxics act on it in order.

Bytes are held back for two reasons only: a reader does not know yet which message they belong to,
or their message is held, by an edit or by the `Examiner`, which looks for a value in it.
Without toxics, nothing is held back, and readers only keep track of their position.
A toxic counts the messages that begin after it was added,
and changes a message only if none of it has been sent.

The editor itself only reads and passes on. `selection` chooses the toxics for a message,
`ByteAims` finds the bytes of the others, and `PendingEdits` and `Patcher` make the changes.
A toxic that interrupts the connection holds no message: see `Interrupter`.
If a toxic has a `min_size`, all decisions about a message of unknown size wait: see `Sizer`.

Messages that no toxic needs may not reach `_begin`: a parser can skim them, or pass over a series.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from straybit_faults.proxy.bulk import KEPT, Bulk
from straybit_faults.proxy.byte_aims import ByteAims
from straybit_faults.proxy.edits import PendingEdits
from straybit_faults.proxy.error_inserter import ErrorInserter
from straybit_faults.proxy.examiner import Examiner
from straybit_faults.proxy.interrupter import EditedConnection, Interrupter
from straybit_faults.proxy.patcher import TOO_LATE, Patcher
from straybit_faults.proxy.reader import ENDLESS, MAX_HELD, MAX_SKIMMED, Reader, UnreadableError
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.proxy.selection import decide, eligible_toxics, note_unnamed
from straybit_faults.proxy.series import RowSeries
from straybit_faults.proxy.sizer import Sizer
from straybit_faults.proxy.staller import Staller
from straybit_faults.toxics import Matcher, Next, Timer
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.wire import BaseWire, Message, Parser, Part, Wire

PATIENCE_S = 2.0
"""How long to wait for the rest of a message; after that, the bytes are passed on unchanged."""


class Editor:
    """Reads and changes one direction of one connection; see the theory of operation above."""

    next: Next

    def __init__(self, record: Recorder, base: int = 0) -> None:
        self.record = record
        self.stream = record.stream
        self.base = base  # stream offset of the first byte that was not passed on yet
        self.start = base  # stream offset of the last message
        self.last_size = 0  # its size, as far as it is known
        self._last: Message | None = None  # that message, if it began while a toxic searched
        self.bulk = Bulk()
        self.is_observed = False  # whether the toxic `observe` needs to know the bulk
        self.is_sampled = False  # whether it records only a sample of the rows
        self._series: RowSeries | None = None  # the latest
        self.out = self.stream.accepted  # number of bytes passed on, as the receiver counts them
        self.kept = bytearray()  # bytes that were received, but not passed on yet
        self.discarded_until = 0  # bytes before this stream offset are not passed on
        self.readers: list[Reader] = []
        self.back: Editor | None = None
        """The editor of the other direction."""
        self.inserter: ErrorInserter | None = None
        """Changes replies before the editor gets them, while requests may be made to fail."""
        self.connection: EditedConnection | None = None
        """None for datagrams and simulated links."""
        self.matchers: dict[Matcher, int] = {}
        """Toxics in order, each with the stream offset from which it counts messages."""
        self._patcher = Patcher(self)
        self._byte_aims = ByteAims(record, self._patcher)
        self._edits = PendingEdits(self, self._patcher)
        self.examiner = Examiner(record, self._patcher.place, self.drain)
        self.interrupter = Interrupter(self)
        self._sizer = Sizer(self._choose_toxics, self._continue)

        # Every read checks these collections, so the editor shares them with their owners.
        self.patches = self._patcher.patches
        self.searching = self._byte_aims.searching
        self.open = self._edits.open
        self.held = self._edits.held
        self._marks = self.interrupter.marks
        self._unsized = self._sizer.pending

        self._staller = Staller(self.stream, self._end_stall)
        self._has_ended = False  # the sender closed its half during a stall
        self.finished = False
        self.seek: Callable[[memoryview], None] | None = None
        """Called with the next bytes before they are read,
        since a wire may start to read at them.
        """
        self._timer: Timer | None = None
        self._came = 0.0  # when the latest bytes in `kept` arrived

    @property
    def fed(self) -> int:
        """Return the stream offset of the next byte to arrive."""
        return self.base + len(self.kept)

    @property
    def is_idle(self) -> bool:
        """Return whether there is nothing to read or change."""
        return not (self.readers or self.matchers or self.kept or self.seek or self.finished)

    @property
    def only_reads(self) -> bool:
        """Return whether a copy of the bytes is enough, as none will be changed or held back."""
        if self.matchers or self.patches or self.kept or self.inserter:
            return False
        return not (self.seek or self.finished or self._marks or self.base < self.discarded_until)

    def reader_of(self, wire: Wire) -> Reader | None:
        """Return the reader of `wire`, or None if that wire does not read this direction."""
        return next((reader for reader in self.readers if reader.wire is wire), None)

    # -- wires and toxics --------------------------------------------------------------------------

    def follow(self, wire: Wire, parser: Parser, past: bytes = b"", *, unnamed: str = "") -> None:
        """Add a wire that reads from the next byte on.

        If `past` has bytes that were already forwarded, the wire starts with those.
        `unnamed` is the reason why its messages have no identity, if there is one.
        """
        reader = Reader(wire, parser, self.fed - len(past), unnamed=unnamed)
        self.readers.append(reader)
        if past:
            self._feed(reader, memoryview(past))

    def arm(self, matchers: Iterable[Matcher]) -> None:
        """Replace the toxics; pending changes of removed ones are dropped."""
        before = self.matchers
        self.matchers = {matcher: before.get(matcher, self.fed) for matcher in matchers}
        self._byte_aims.arm(self.matchers)
        self.interrupter.arm(self.matchers)
        if before.keys() - self.matchers.keys():
            self._disarm()
        new = [matcher for matcher in self.matchers if matcher not in before]
        wires = {matcher.attributes.wire for matcher in new}
        for reader in self.readers:
            if reader.at == ENDLESS and reader.wire.name in wires and reader.wire.anywhere:
                reader.at = self.fed  # for a new toxic, the rest of the stream is one message
        for matcher in new:
            self._byte_aims.aim_at_offset(matcher, self.base)

    def _disarm(self) -> None:
        """Drop the pending changes of removed toxics."""
        self.examiner.stop(list(self.matchers))
        self.interrupter.cancel("the toxic was removed first", keep=self.matchers)
        if not self.matchers:
            self._unsized.clear()
        self._edits.keep_only(self.matchers)
        self._staller.release_unless(self.matchers)
        self.drain()

    # -- bytes -------------------------------------------------------------------------------------

    def push(self, data: memoryview) -> None:
        """Take bytes, which may be changed in place; pass on those that need not be held back."""
        if self.finished:
            return
        if self.seek is not None:
            self.seek(data)
        for matcher in self.searching:
            answered = 0 if self.back is None else self.back.fed
            if self._byte_aims.search(matcher, bytes(data), self.fed, answered=answered):
                self._byte_aims.name_found(self._last, self.start)
        if not (self.matchers or self.kept or self._marks):
            self._release(data)
            self._follow_sent(data)
            return
        self._read(data)
        end = self.base + len(data)
        if not (self.kept or self.held or self._marks) and self._ready(end) == end:
            self._release(data)
            return
        self.kept += data
        self._came = self.stream.now()
        self.drain()
        if len(self.kept) > MAX_HELD and self.held and self._staller.timer is None:
            self._edits.let_go(self.held[0], f"more than {MAX_HELD} bytes would be held back")
            self.drain()

    def skimming_reader(self) -> Reader | None:
        """Return the only reader, if it may skim the next bytes."""
        if len(self.readers) == 1 and self.readers[0].can_skim and self.only_reads:
            return self.readers[0]
        return None

    def read_copy(self, data: bytes) -> None:
        """Read a few bytes that bypassed the editor, which `only_reads`."""
        self.base += len(data)
        self.out += len(data)
        self._follow_sent(memoryview(data))

    def add_skimmed(self, count: int) -> None:
        """Count bytes that bypassed the editor, and that its `skimming_reader` need not see."""
        self.base += count
        self.out += count
        self.readers[0].add_skimmed(count)

    def count_bypassable(self) -> int:
        """Return how many of the next bytes may bypass the editor."""
        if self.kept or self.finished or self.searching or self.examiner.pending or self._marks:
            return 0
        if self.base < self.discarded_until:
            return 0
        ahead = [reader.at for reader in self.readers] + [patch[0] for patch in self.patches[:1]]
        return max(0, min(ahead, default=ENDLESS) - self.base)

    def _note_bulk(self, reader: Reader, first: int, last: int) -> None:
        """Mark content as bulk if it lies far inside a message.

        This applies only if the parser has not seen it and no other wire is reading.
        """
        first = max(first, self.start + KEPT, reader.looked)
        if first < last and len(self.readers) == 1:
            self.bulk.append((first, last, 0))

    def skip(self, count: int, copy: memoryview | None = None) -> None:
        """Count bytes that bypassed the editor.

        The limit is `count_bypassable`, unless the editor gets a `copy` of them.
        A copy is only enough while the editor `only_reads`.
        """
        self.base += count
        self.out += count
        for reader in tuple(self.readers):
            if not reader.skip(count) and copy is not None:
                self._feed(reader, copy)

    def drain(self) -> None:
        """Pass on all bytes that no longer need to be held back."""
        if self._unsized:
            self._sizer.measure(self.fed)
        if self.examiner.pending:
            self.examiner.collect(self.kept, self.base)
        while not self.finished and self._staller.timer is None:
            known = self._ready(self.fed)
            edit = self.held[0] if self.held else None
            stop = known if edit is None else min(known, edit.start)
            if self._marks and self._marks[0].at <= stop:
                self.interrupter.act()
                continue
            self.release_until(stop)
            if (
                edit is None
                or edit.end is None
                or edit.end > known
                or not self._edits.settle(edit, edit.end - edit.start)
            ):
                break
        if (
            self.kept
            and self._timer is None
            and self._staller.timer is None
            and not (self.held and self.held[0].copies is not None)
        ):
            come = self.fed
            self._timer = self.stream.at(self._came + PATIENCE_S, lambda: self._lose_patience(come))

    def release_until(self, stop: int) -> None:
        """Pass on the bytes that are held back before the stream offset `stop`."""
        if stop > self.base:
            self._release(self.take(stop - self.base))

    def stall(self, seconds: float) -> Staller:
        """Pass on nothing for a while, not even the end of the stream."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._staller.start(seconds)
        return self._staller

    def _end_stall(self) -> None:
        self._came = self.stream.now()
        self.drain()
        if self._has_ended:
            self.end()

    def silence(self) -> None:
        """Discard what is held back and all later bytes, because the connection will be closed."""
        self.finished = True
        self.readers.clear()
        self.kept.clear()
        self.drop()

    def conclude(self) -> None:
        """Stop waiting for more bytes; an incomplete message is passed on unchanged."""
        self._sizer.measure(self.fed, is_final=True)
        self.interrupter.end_message(self.fed)
        self.readers.clear()
        self.examiner.examine_all()
        self.examiner.stop()
        for edit in tuple(self.held):
            if edit.end is None or edit.end > self.fed:
                self._edits.let_go(edit, "the stream ended before its message was complete")
        self.drain()

    def end(self) -> None:
        """Handle the end of the stream."""
        self._report_parts()
        self.conclude()
        while self.held and not self.finished and self._staller.timer is None:
            self.held[0].give_up("the stream ended first")
            self.drain()
        if self._staller.timer is not None:
            self._has_ended = True
            return
        self._forget("the stream ended before its byte came")
        if not self.finished:
            self.next.end()

    def drop(self) -> None:
        """Handle the end of the connection."""
        self._report_parts()
        self._staller.cancel()
        for edit in self.held:
            edit.cancel()
        self._forget("the connection ended first")

    def _forget(self, reason: str) -> None:
        """Report all pending changes as missed."""
        self.examiner.stop()
        self.interrupter.cancel(reason)
        self._unsized.clear()
        if self._timer is not None:
            self._timer.cancel()
        self._edits.forget(reason)

    def _known(self, end: int) -> int:
        """Return the stream offset, at most `end`, up to which every wire has found the messages.

        Messages that were already sent in part are not waited for.
        """
        for reader in self.readers if self.matchers else ():
            if self.base <= reader.at < end and not reader.is_late:
                end = reader.at
        return end

    def _ready(self, end: int) -> int:
        """Return the stream offset, at most `end`, up to which bytes are known and examined."""
        known = self._known(end)
        if self._unsized:
            known = min(known, self._sizer.barrier)
        return min(known, self.examiner.barrier) if self.examiner.pending else known

    def take(self, count: int) -> memoryview:
        """Remove and return the first bytes that are held back."""
        block = memoryview(self.kept[:count])
        del self.kept[:count]
        return block

    def _lose_patience(self, come: int) -> None:
        """Stop waiting for the rest of a message if no bytes have arrived since."""
        self._timer = None
        known, reason = (
            self._known(self.fed),
            f"the rest of a message did not come within {PATIENCE_S:g} s",
        )
        is_stalled = self.fed == come
        if is_stalled and self._unsized:
            self._sizer.measure(self.fed, is_final=True)
        elif is_stalled and known < self.fed:
            reader = next(
                reader for reader in self.readers if reader.at == known and not reader.is_late
            )
            reader.is_late = True  # it reads on, and later messages can be changed again
            self.record.lost(reader.wire.name, reason)
        elif is_stalled and self.held and self.held[0].copies is None:
            self._edits.let_go(self.held[0], reason)
        self.drain()

    # -- messages ----------------------------------------------------------------------------------

    def _follow_sent(self, data: memoryview) -> None:
        """Skim or read bytes that were passed on already."""
        reader = self.skimming_reader() if len(data) <= MAX_SKIMMED else None
        if reader is not None and reader.skim(bytes(data)):
            self.last_size = 0
        else:
            self._read(data)

    def _read(self, data: memoryview) -> None:
        for reader in tuple(self.readers):
            if not reader.skip(len(data)):
                self._feed(reader, data)

    def _feed(self, reader: Reader, data: memoryview) -> None:
        if self._series is not None:
            self._pass_rows(reader, data, is_fed=False)
        try:
            for start, event in reader.feed(data, brief=not (self.matchers or self.is_observed)):
                if reader.is_late:
                    reader.is_late = False
                    self.record.unread.pop(reader.wire.name, None)
                if isinstance(event, Message):
                    self._begin(reader, start, event)
                    if event.kind in reader.row_kinds:
                        self._add_row(reader, start, event)
                        self._pass_rows(reader, data, is_fed=True)
                else:
                    self._note_bulk(reader, start + event.at, start + event.at + event.length)
                    self._continue(reader, start, event)
        except UnreadableError as error:
            self._lose(reader, str(error))

    def _add_row(self, reader: Reader, start: int, row: Message) -> None:
        if self._series is None or not self._series.is_continued_by(reader, row, start):
            self._series = RowSeries(reader, row, start)
        self._series.add_row()

    def _pass_rows(self, reader: Reader, data: memoryview, *, is_fed: bool) -> None:
        """Pass over the next rows in `data`, as far as no toxic needs them."""
        series = self._series
        if series is None or not series.is_current or self.readers != [series.reader]:
            return
        # The receipt for content that a toxic has found names the message in which it lies.
        if self.searching and self.patches and self.patches[-1][0] >= reader.at:
            return
        series.pass_rows(
            reader.unread_part(data, is_fed=is_fed),
            matchers=self.matchers,
            connection=self.stream.number,
            omitted=self.bulk if self.is_sampled else None,
            whole=bool(self.searching),
        )

    def _lose(self, reader: Reader, reason: str) -> None:
        if reader in self._unsized:
            self._sizer.finish(reader, self.fed)
        self.readers.remove(reader)
        reader.stop(reason)
        self.record.lost(reader.wire.name, reason)
        self._edits.abandon(reader, reason)

    def _report_parts(self) -> None:
        """Report messages that ended before they could be recognised."""
        for reader in self.readers if self.matchers else ():
            if reader.has_part:
                self.record.lost(reader.wire.name, "the stream ended within a message")

    def _begin(self, reader: Reader, start: int, message: Message) -> None:
        """Let the toxics decide about a message that begins."""
        self.start, self.last_size, self._last = start, reader.at - start, None
        if self.searching:
            self._last = message
            self._byte_aims.name_found(message, start)
        if not message.open and reader.at > start + KEPT:
            self._note_bulk(reader, start, reader.at)
        if not self.matchers:
            return
        reader.counted += 1
        size = message.size or 0
        if message.awaits:  # its sender waits, so only the declared size can count
            size = max([size, *(field.at + (field.length or 0) for field in message.fields)])
        elif message.open or message.size is None:
            can_be_held = start >= self.base
            if can_be_held and self._sizer.begin(reader, start, message, self.matchers):
                return
        self._choose_toxics(reader, start, message, size)

    def _choose_toxics(self, reader: Reader, start: int, message: Message, size: int) -> None:
        """Let the toxics decide about a message that has at least `size` bytes."""
        reader.predecessor.add(message.identity, start)
        if message.unnamed:
            note_unnamed(self.matchers, self.record, reader, message)
        toxics = eligible_toxics(self.matchers, reader, start, size)
        if start >= self.base:
            self.examiner.begin(reader, start, message, toxics)
        steps = []
        for matcher in toxics:
            is_here = matcher.attributes.wire == reader.wire.name
            step = decide(matcher, message, self.stream.number) if is_here else None
            if step is None:
                continue
            if not isinstance(step.toxic, Interruption):
                steps.append(step)
            elif start < self.base:
                self.record.missed(step, TOO_LATE)
            else:
                self.interrupter.begin(reader, start, message, step)
        if not steps:
            return
        is_held = self._edits.begin(reader, start, message, steps)
        if is_held and message.awaits and self.back is not None:
            self.back.answer(message.awaits, reader.wire)

    def _continue(self, reader: Reader, start: int, part: Part) -> None:
        if reader in self._unsized:
            self._sizer.extend(reader, start, part, self.fed)
            return
        if self._marks:
            self.interrupter.extend(reader, start, part)
        if self.examiner.pending:
            self.examiner.extend(reader, start, part)
        if self.open:
            self._edits.extend(reader, start, part)

    # -- passing bytes on --------------------------------------------------------------------------

    def _release(self, data: memoryview) -> None:
        """Apply patches, write the receipts, and pass the bytes on."""
        if self.patches:
            for step in self._patcher.apply(data):
                self.record.applied(step, data, self.base)
        start = self.base
        self.base += len(data)
        self.send(data if start >= self.discarded_until else data[self.discarded_until - start :])

    def answer(self, data: bytes, wire: BaseWire) -> None:
        """Send the reply that the sender of a held message waits for, such as `100 Continue`.

        Does nothing in the middle of a message: the sender then waits until its own timeout.
        """
        if not self.kept and any(
            reader.wire is wire and reader.at == self.base for reader in self.readers
        ):
            self.send(memoryview(data))

    def send(self, data: memoryview) -> None:
        """Pass bytes to the next stage."""
        self.out += len(data)
        if len(data):
            self.next.push(data)
