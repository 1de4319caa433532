"""The records of a cause, of its remedy, and of a defect that has causes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import msgspec

from straybit.causes.changes import Change, KeepingStep
from straybit.causes.kinds import CauseKind


class Remedy(msgspec.Struct, frozen=True, omit_defaults=True):
    """What prevents a cause. Its `text` follows "To prevent it:", and may have several lines."""

    text: str
    changes: tuple[Change, ...] = ()
    """The changes to the compose file. There are none if the user's code has to change."""
    steps: tuple[KeepingStep, ...] = ()


class Cause(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Why some `services` have done harm. `evidence` says in a sentence what shows that."""

    kind: CauseKind
    services: tuple[str, ...] = ()
    subject: str = ""
    """The folder, file or setting that tells it from other causes of its kind in those services."""
    evidence: str
    is_only_possible: bool = False
    """Whether the evidence neither shows it nor rules it out."""
    has_hit_own_data: bool = False
    """Whether data of the user was harmed, and not only what straybit had written."""
    store: str = ""
    """The store in which the harm has shown, if the system has several."""
    risks: tuple[str, ...] = ()
    """The kinds of harm that it explains, if the failure may have others."""
    notes: tuple[str, ...] = ()
    """Lines about the evidence, which the short answer leaves out."""
    remedy: Remedy | None = None
    alternatives: tuple[str, ...] = ()
    """Lines about other ways than the remedy, or about reasons to do without it."""

    @property
    def key(self) -> str:
        """The identity of the cause. It is the same in every test, whatever the wording."""
        return ":".join([self.kind, ",".join(sorted(self.services)), self.subject])


Advice = Cause | str
"""One part of the advice after a failure: a cause, or a line that is only for the full message."""


@dataclass(frozen=True, kw_only=True)
class Defect:
    """A `sentence` about what a system did wrong outside its trials, its `risk`, and `advice`."""

    sentence: str
    risk: str
    advice: Sequence[Advice]
