"""What a check observes in one run of a subject, from outside and inside its process."""

from __future__ import annotations

from typing import Any, Protocol

import msgspec

from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.tracing.digests import Digests, WatchedDamage
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.experiment.wire_evidence import ERROR_REPLY_WORDS
from straybit.engine.state.difference import Difference
from straybit.engine.state.facts import StoredFacts
from straybit_faults.receipt import Receipt


class CallTrace(msgspec.Struct, frozen=True, kw_only=True):
    """What was traced inside the process during one call of a test.

    `digests` has the checksums that were computed.
    `listed` counts the exceptions that `straybit_integrity_errors` lists, even if they were caught.
    `errors` says where each exception that pytest reported was raised, and `texts` has its message.
    `is_own` means that the test itself raised all of them, by an assertion or a lookup.

    Two more fields are set only if function calls were traced:
    `raised` has the exceptions that were raised in functions that the test called.
    `reached` says whether one of these functions returned the damaged value to the test.
    """

    digests: Digests = Digests()
    listed: int = 0
    errors: tuple[str, ...] = ()
    texts: tuple[str, ...] = ()
    is_own: bool = True
    raised: tuple[str, ...] = ()
    reached: bool = False


class ProcessTracer(Protocol):
    """Traces the process of a subject; see `insight`."""

    def watch(self, damage: WatchedDamage, *, ignores_flip: bool, traces_calls: bool) -> None:
        """Watch for damaged bytes until the next `watch`.

        With `ignores_flip`, checksums are computed as if the bit were intact.
        With `traces_calls`, function calls and exceptions are traced.
        """

    def seen(self) -> CallTrace | None:
        """Return the call trace since `watch`, or None if the process has exited."""


class SubjectRun(msgspec.Struct, frozen=True, kw_only=True):
    """One run of a subject, with or without a flip.

    `ended` is in seconds since the epoch.
    `seen` is empty unless `was_watched`. The process of a command cannot be watched, and a test's
    process may have died.
    `sent` is the flipped message.
    `differences` says how `state` differs from that of baseline runs,
    and `wrong_facts` has the facts that it describes.
    `began_clean` means that the subject had passed a baseline run since the previous flip.
    `shows_flip` means that the result has the flipped bit and no other change; see `command.proof`.
    """

    evidence: FlipEvidence
    took_s: float = 0.0
    ended: float = 0.0
    exchange: Capture = Capture()
    state: StoredFacts | None = None
    seen: CallTrace = CallTrace()
    was_watched: bool = False
    receipt: Receipt | None = None
    sent: CapturedMessage | None = None
    differences: tuple[str, ...] = ()
    wrong_facts: tuple[Difference, ...] = ()
    began_clean: bool = True
    shows_flip: bool = False

    def flipped_bit(self, flip: PlannedFlip) -> tuple[str, int]:
        """Return the field and the bit that were flipped. For a path, the proxy chose them."""
        receipt = self.receipt
        if flip.by_path is None or receipt is None or receipt.field_bit is None:
            return flip.field, flip.bit
        return receipt.field or flip.field, receipt.field_bit

    def with_evidence(self, **changes: Any) -> SubjectRun:  # noqa: ANN401 - fields of FlipEvidence
        """Return a copy in which these fields of the evidence are changed."""
        evidence = msgspec.structs.replace(self.evidence, **changes)
        return msgspec.structs.replace(self, evidence=evidence)

    @property
    def end(self) -> tuple[object, ...]:
        """A key for comparing how two runs ended, without the messages of exceptions."""
        if self.evidence.hung:
            return ("hung",)  # everything else depends on the moment at which it was stopped
        return (
            self.evidence.failure is None,
            self.seen.errors,
            self.evidence.wire,
            len(self.differences),
        )

    @property
    def refusals(self) -> tuple[str, ...]:
        """The error replies that no baseline run got."""
        return tuple(text for text in self.evidence.wire if ERROR_REPLY_WORDS in text)
