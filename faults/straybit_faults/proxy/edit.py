"""An edit: one message and the combined changes of all toxics to it.

Toxics act in the order in which they were added, each on the result of the previous one.
If a checksum is to be repaired, it is recomputed last.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.reader import ENDLESS, Reader
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.toxics import Whole
from straybit_faults.toxics.copies import Copy, FieldPiece
from straybit_faults.toxics.whole import Claim
from straybit_faults.wire import Message, Part


class Edit:
    """The state of one message.

    `start` and `end` are its stream offsets; `end` is None while unknown.
    `steps` are the toxics that have not acted yet.
    `copies` are the messages to send instead, once the message is complete;
    a duplicate is the same object twice.
    `runs` maps each field to the positions of its bytes in the message;
    only to the latest if it is not held.
    """

    def __init__(
        self,
        reader: Reader,
        start: int,
        message: Message,
        steps: list[Alteration],
        record: Recorder,
    ) -> None:
        self.reader = reader
        self.number = reader.counted
        self.start = start
        self.message = message
        self.steps = steps
        self.record = record
        self.end = None if message.open or message.size is None else start + message.size
        self.copies: list[Copy] | None = None
        self.is_held = False
        self.runs: dict[str, list[FieldPiece]] = {}
        self._claim: Claim | None = None
        for field in message.fields:
            length = ENDLESS if field.length is None else field.length
            comes_in_parts = message.open and field.at + length > (message.size or 0)
            self.runs.setdefault(
                field.name, [] if comes_in_parts else [FieldPiece(0, field.at, length)]
            )

    @property
    def needs_whole(self) -> bool:
        """Return whether any toxic needs the complete message."""
        return any(step.needs_whole for step in self.steps)

    def extend(self, start: int, part: Part) -> FieldPiece | None:
        """Record a part of an open message.

        Return the position of the field's bytes in it, if any.
        """
        if part.last:
            self.end = start + part.size
        if not part.length:
            return None
        runs = self.runs.setdefault(part.field, [])
        first = runs[-1].first + runs[-1].length if runs else 0
        if not self.is_held:
            runs.clear()  # earlier runs are done, and an endless message must not fill the memory
        runs.append(FieldPiece(first, start - self.start + part.at, part.length))
        return runs[-1]

    def advance(self, wake: Callable[[], None]) -> bool:
        """Let the remaining toxics act on the complete message.

        Return False if one of them has to wait; `wake` is called when it can continue.
        """
        assert self.copies is not None
        while self.steps:
            step = self.steps[0]
            if not self.copies:
                self.record.missed(
                    step, "the message was not sent: another toxic dropped or replaced it"
                )
            elif not isinstance(step.toxic, Whole):
                self._flip(step, self.copies[0])
            elif not self._replace(step, step.toxic, wake):
                return False
            self.steps.pop(0)
        for copy in self.copies[:1]:
            self._complete(copy)
        return True

    def give_up(self, reason: str) -> None:
        """Stop waiting, and report the waiting toxic as missed."""
        if self._claim is not None:
            self._claim.pass_on(reason)

    def cancel(self) -> None:
        """Cancel the waiting toxic."""
        if self._claim is not None:
            self._claim.cancel()
            self._claim.answer = ()  # the answer is no longer needed
            self._claim = None

    def _flip(self, step: Alteration, copy: Copy) -> None:
        try:
            field = step.aim(copy.message)
            changes = [one for run in copy.runs.get(field.name, ()) for one in step.locate(run)]
        except ValueError as error:
            self.record.missed(step, f"{self.message.kind} {step.decision.ordinal}: {error}")
            return
        if step.waiting or not changes:
            self.record.missed(
                step, f"{self.message.kind} {step.decision.ordinal}: its {field.name} is too short"
            )
            return
        for at, change in changes:
            place = copy.place(at)
            if place is not None:
                step.change(copy.data, place, change, offset=copy.start + at)
        if step.toxic.repair and not self._can_repair(step, copy):
            for one in reversed(step.done):
                copy.data[one.place or 0] = one.before
            self.record.missed(
                step,
                "not flipped: the message has no checksum, or repairing it would undo the flip",
            )
        elif step.done:
            copy.carried.append(step)
        else:
            self.record.missed(
                step, f"{field.name} has the value already, or was removed by another toxic"
            )

    def _can_repair(self, step: Alteration, copy: Copy) -> bool:
        """Return whether the change is still there after recomputing the checksum.

        If a change makes the message claim that it has no checksum,
        there is nothing to recompute and the change stays.
        """
        repaired = bytearray(copy.data)
        if self.reader.wire.reseal(repaired):
            return any(repaired[one.place or 0] == one.after for one in step.done)
        for one in reversed(step.done):
            repaired[one.place or 0] = one.before
        return self.reader.wire.reseal(repaired)

    def _replace(self, step: Alteration, toxic: Whole, wake: Callable[[], None]) -> bool:
        """Let a toxic replace the message; return False while it has to wait."""
        assert self.copies
        copy = self.copies[0]
        is_control = step.decision.control
        claim = self._claim
        if claim is None:
            claim = self._claim = Claim(
                copy.without_receipts() if is_control else copy,
                step.decision if step.is_taken else None,
                self.record.stream.number,
                self.record.stream,
                partial(self.record.missed, step),
                wake,
            )
            try:
                claim.answer = toxic.replace(step.matcher.state, claim)
            except ValueError as error:
                claim.pass_on(str(error))
        if claim.answer is None:
            return False
        claim.cancel()
        self._claim = None
        after = [copy] if is_control else list(claim.answer)
        if copy not in after and not toxic.exchanges:
            for earlier in copy.carried:
                self.record.missed(
                    earlier, f"its message was not sent: {step.matcher.name} dropped or replaced it"
                )
        if claim.decision is not None or after != [copy]:
            if after:
                after[0].start = after[0].start if toxic.exchanges else self.start
                after[0].carried.append(step)
            else:
                self.record.applied(step, b"", self.start)
        self.copies = after * len(self.copies)
        return True

    def _complete(self, copy: Copy) -> None:
        """Recompute the checksum if a toxic asks for it, and locate the bytes that still differ."""
        before = bytes(copy.data)
        asked = any(one.toxic.repair and not one.decision.control for one in copy.carried)
        is_repaired = asked and self.reader.wire.reseal(copy.data)
        for one in copy.carried:
            one.is_repaired = is_repaired or (one.toxic.repair and one.decision.control)
            for changed in one.done:
                place = copy.place(changed.offset - copy.start)
                changed.place = (
                    place if place is not None and before[place] == copy.data[place] else None
                )
