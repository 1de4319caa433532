"""The messages that toxics are changing: held until they are complete, or passed on in parts."""

from __future__ import annotations

from bisect import insort
from collections.abc import Collection
from typing import Protocol

from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.edit import Edit
from straybit_faults.proxy.interrupter import InterruptedEditor
from straybit_faults.proxy.patcher import TOO_LATE, Patcher
from straybit_faults.proxy.reader import MAX_HELD, Reader
from straybit_faults.toxics import Matcher, Whole
from straybit_faults.toxics.copies import Copy
from straybit_faults.wire import Message, Part

_REQUESTS = ("request", "command")  # the kinds of messages that get exactly one reply
_TOO_LARGE = f"it cannot be held back: it has more than {MAX_HELD} bytes"


class HoldingEditor(InterruptedEditor, Protocol):
    """What pending edits need of their `Editor`, where the members are described."""

    finished: bool

    def drain(self) -> None:
        """Pass on what need not be held back."""

    def take(self, count: int) -> memoryview:
        """Remove bytes that are held back."""


class PendingEdits:
    """The edits of one direction of one connection."""

    def __init__(self, editor: HoldingEditor, patcher: Patcher) -> None:
        self.open: dict[Reader, Edit] = {}
        """Edits of messages that are passed on in parts."""
        self.held: list[Edit] = []
        """Edits of held messages, in the order of the stream; they do not overlap."""
        self._editor = editor
        self._record = editor.record
        self._patcher = patcher

    def begin(self, reader: Reader, start: int, message: Message, steps: list[Alteration]) -> bool:
        """Add the edit of a message that begins, and return whether the message is held."""
        edit = Edit(reader, start, message, steps, self._record)
        if message.open:
            self.open[reader] = edit
        reason = self._obstacle(edit) if edit.needs_whole else None
        if edit.needs_whole and reason is None:
            edit.is_held = True
            insort(self.held, edit, key=lambda one: one.start)
        else:
            self._stream(edit, reason or "")
        return edit.is_held

    def _obstacle(self, edit: Edit) -> str | None:
        """Return the reason why a message cannot be held, or None."""
        if edit.message.size is None:
            return "its message only ends when the stream does"
        if edit.start < self._editor.base:
            return TOO_LATE
        if edit.end is not None and edit.end - edit.start > MAX_HELD:
            return _TOO_LARGE
        for other in self.held:
            if edit.start < (other.end or edit.start + 1) and other.start < (
                edit.end or other.start + 1
            ):
                return (
                    f"the wire {other.reader.wire.name} already holds back the same bytes for "
                    "another toxic"
                )
        return None

    def extend(self, reader: Reader, start: int, part: Part) -> None:
        """Record a part of an open message."""
        edit = self.open.get(reader)
        if edit is None:
            return
        if edit.is_held and start + part.size - edit.start > MAX_HELD:
            self.let_go(edit, _TOO_LARGE)
        run = edit.extend(start, part)
        if run is not None and not edit.is_held:
            for step in edit.steps:
                if step.field is not None and step.field.name == part.field:
                    self._patcher.place(step, edit.start, run)
        if part.last:
            del self.open[reader]
            if not edit.is_held:
                reason = (
                    "its field was shorter"
                    if part.size
                    else "the sender left out the rest of the message"
                )
                self._patcher.finish([step for step in edit.steps if step.waiting != []], reason)

    def let_go(self, edit: Edit, reason: str) -> None:
        """Stop holding a message; toxics that do not need the complete message still act."""
        if edit.copies is not None:
            edit.give_up(reason)
            return
        self.held.remove(edit)
        edit.is_held = False
        self._stream(edit, reason)

    def _stream(self, edit: Edit, reason: str) -> None:
        """Add patches for the toxics that only change bytes.

        The other toxics are reported as missed, with `reason`.
        """
        self._patcher.finish([step for step in edit.steps if step.needs_whole], reason)
        edit.steps = [step for step in edit.steps if not step.needs_whole]
        for step in edit.steps:
            step.span = None if edit.end is None else (edit.start, edit.end)
            try:
                field = step.aim(edit.message)
            except ValueError as error:
                self._record.missed(step, f"{edit.message.kind} {step.decision.ordinal}: {error}")
                continue
            for run in edit.runs.get(field.name, ()):
                self._patcher.place(step, edit.start, run)

    def settle(self, edit: Edit, size: int) -> bool:
        """Let the toxics act on the next message, which is complete.

        Return False while one of them has to wait.
        """
        if edit.copies is None:
            copy = Copy(edit.message, bytes(self._editor.kept[:size]), edit.runs, start=edit.start)
            copy.carried += self._patcher.apply(
                memoryview(copy.data)
            )  # patches by offset, and those of other wires
            edit.copies = [copy]
        if not edit.advance(self._editor.drain):
            return False
        self._editor.take(size)
        if len(edit.copies) > 1:
            self._remove_replies(edit, edit.copies[1:])
        last = self._editor.out + sum(len(copy.data) for copy in edit.copies) - 1
        sent: Copy | None = None
        for copy in edit.copies:
            for step in copy.carried if copy is not sent else ():
                places = [changed.place for changed in step.done if changed.place is not None]
                step.last = self._editor.out + max(places) if places else last
                step.span = (copy.start, copy.start + len(copy.data))
                self._record.applied(step, copy.data, copy.start)
            self._editor.send(memoryview(copy.data))
            sent = copy
        self._editor.base += size
        if edit in self.held:  # false if the connection broke during sending
            self.held.remove(edit)
        carried = [
            step for copy in edit.copies for step in copy.carried if not step.decision.control
        ]
        if (
            any(isinstance(step.toxic, Whole) and step.toxic.ends for step in carried)
            and not self._editor.finished
        ):
            self._editor.interrupter.hang_up()
        return True

    def _remove_replies(self, edit: Edit, duplicates: list[Copy]) -> None:
        """Keep the replies to duplicates from the caller, if the wire can tell which they are."""
        reader = edit.reader
        unanswered = reader.parser.unanswered
        if (
            self._editor.connection is None
            or unanswered is None
            or edit.message.kind not in _REQUESTS
        ):
            return
        later = reader.counted - edit.number
        for copy in duplicates:
            self._editor.connection.remove_reply(
                reader.wire, copy.original, after=max(0, unanswered - later)
            )

    def abandon(self, reader: Reader, reason: str) -> None:
        """Give up the open message of a reader that cannot read on."""
        edit = self.open.pop(reader, None)
        if edit is not None and edit.is_held:
            self.let_go(edit, reason)
        elif edit is not None:
            self._patcher.finish(edit.steps, reason)

    def keep_only(self, matchers: Collection[Matcher]) -> None:
        """Drop the pending changes of all other toxics."""
        gone = [step for step in self._steps() if step.matcher not in matchers]
        self._patcher.finish(gone, "the toxic was removed first")
        for edit in dict.fromkeys((*self.open.values(), *self.held)):
            if edit.copies is not None and edit.steps and edit.steps[0] in gone:
                edit.cancel()
            edit.steps = [step for step in edit.steps if step not in gone]
            if edit.is_held and edit.copies is None and not edit.needs_whole:
                self.let_go(edit, "")

    def forget(self, reason: str) -> None:
        """Report all pending changes as missed."""
        steps = self._steps()
        for copy in (
            copy for edit in self.held for copy in edit.copies or ()
        ):  # changed, but never sent
            steps += copy.carried
            for changed in (changed for step in copy.carried for changed in step.done):
                changed.place = None
        self.open.clear()
        self.held.clear()
        self._patcher.finish(dict.fromkeys(steps), reason)

    def _steps(self) -> list[Alteration]:
        """Return the toxics that have not acted yet."""
        steps = [step for edit in (*self.open.values(), *self.held) for step in edit.steps]
        return [*dict.fromkeys((*steps, *(patch[2] for patch in self._patcher.patches)))]
