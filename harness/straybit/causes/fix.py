"""The changes and the steps of all causes of a run, as one fix."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable
from dataclasses import dataclass

from msgspec.structs import replace

from straybit.causes.changes import (
    Change,
    Dependency,
    KeepingStep,
    NamedVolume,
    StoreFlag,
    Tmpfs,
    free_name,
)


@dataclass(frozen=True)
class Fix:
    """`changes` to the compose files, worst cause first, and the `steps` that keep the data."""

    changes: tuple[Change, ...] = ()
    steps: tuple[KeepingStep, ...] = ()

    @classmethod
    def merge(cls, parts: Iterable[Fix]) -> Fix:
        """Return the fix with all parts. Of two changes to one setting, the first one counts."""
        changes: dict[Hashable, Change] = {}
        steps: dict[KeepingStep, None] = {}
        for part in parts:
            for change in part.changes:
                changes.setdefault(_identify_setting(change), _set_apart(change, changes.values()))
            steps |= dict.fromkeys(part.steps)
        return cls(tuple(changes.values()), tuple(steps))

    @property
    def services(self) -> tuple[str, ...]:
        """The services that it changes."""
        return tuple(dict.fromkeys(change.service for change in self.changes))

    def limited_to(self, changes: Collection[Change]) -> Fix:
        """Return the fix with only these changes, and the steps of their services."""
        kept = Fix(tuple(change for change in self.changes if change in changes))
        steps = (step for step in self.steps if step.service in kept.services)
        return Fix(kept.changes, tuple(steps))


def _set_apart(change: Change, earlier: Iterable[Change]) -> Change:
    """Return a volume with a name of its own. Two remedies choose the same for /a/b and /a-b."""
    if not isinstance(change, NamedVolume):
        return change
    taken = [other.name for other in earlier if isinstance(other, NamedVolume)]
    return replace(change, name=free_name(change.name, taken))


def _identify_setting(change: Change) -> Hashable:
    match change:
        case NamedVolume() | Tmpfs():
            return change.service, "mount", change.point
        case Dependency() | StoreFlag():
            return change  # these add to each other
    return change.service, type(change)
