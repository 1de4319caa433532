"""Changes single bytes of a stream as they are passed on."""

from __future__ import annotations

from bisect import insort
from collections.abc import Iterable
from typing import Protocol

from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.toxics.content import Change
from straybit_faults.toxics.copies import FieldPiece

TOO_LATE = "it had been sent before enough of its message came to read it"


class StreamPosition(Protocol):
    """How far an `Editor` has come; see there."""

    record: Recorder
    base: int
    out: int


class Patcher:
    """The pending changes of one direction of one connection, sorted by their stream offset."""

    def __init__(self, editor: StreamPosition) -> None:
        self.patches: list[tuple[int, Change, Alteration]] = []
        self._editor = editor
        self._record = editor.record

    def place(self, step: Alteration, start: int, run: FieldPiece) -> None:
        """Add patches for changes to a run of a field's bytes.

        The message begins at stream offset `start`.
        """
        try:
            patches = [(start + at, change, step) for at, change in step.locate(run)]
        except ValueError as error:
            self._record.missed(step, str(error))
            return
        if any(patch[0] < self._editor.base for patch in patches):
            self._record.missed(step, TOO_LATE)
            return
        for patch in patches:
            step.patches += 1
            insort(self.patches, patch, key=lambda patch: patch[0])

    def apply(self, data: memoryview) -> list[Alteration]:
        """Apply patches to the next bytes; return the toxics that have finished."""
        done = []
        while self.patches and self.patches[0][0] < self._editor.base + len(data):
            offset, change, step = self.patches.pop(0)
            place = offset - self._editor.base
            step.patches -= 1
            step.last = self._editor.out + place
            step.change(data, place, change, offset=offset)
            if not (step.done or step.patches or step.waiting):  # none of its bytes has changed
                self._record.missed(
                    step, f"the byte at offset {offset} has the value {data[place]} already"
                )
            if not step.patches and not step.waiting and step.done:
                done.append(step)
        return done

    def finish(self, steps: Iterable[Alteration], reason: str) -> None:
        """Write receipts for the changes that toxics made.

        Toxics that changed nothing are reported as missed, with `reason`.
        """
        for step in steps:
            if step.is_over:
                continue
            self.patches[:] = [patch for patch in self.patches if patch[2] is not step]
            if step.done:
                self._record.applied(step, b"", self._editor.base)
            elif step.is_taken:
                self._record.missed(step, reason)
