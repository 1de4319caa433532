"""The causes in a known store. The `facts.toml` of each store has the words for its weaknesses."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy
from straybit.chaos.durations import format_duration

UNDOCUMENTED = "Documented behaviour: no, as far as straybit knows."


class KnownFlaw(NamedTuple):
    """One weakness from the facts of a store, with what a survey has found out about it."""

    subject: str
    text: str
    settings: str
    """The values that show it, or a clause about those that are unknown. It may be empty."""
    manual: str
    """The page that documents the harm, if there is one."""
    remedy: Remedy | None

    @property
    def notes(self) -> tuple[str, ...]:
        """The lines that say whether it is documented, and whether nothing prevents it."""
        source = f"Documented behaviour: yes, see {self.manual}" if self.manual else UNDOCUMENTED
        return (source,) if self.remedy else (source, "No setting is known to prevent it.")


def shown_weakness(services: Sequence[str], flaw: KnownFlaw) -> Cause:
    """Return the cause for a weakness that the settings of a store show."""
    return Cause(
        kind=CauseKind.STORE_WEAKNESS,
        services=tuple(services),
        subject=flaw.subject,
        evidence=f"{flaw.settings}: {flaw.text}",
        notes=flaw.notes,
        remedy=flaw.remedy,
    )


def possible_weakness(services: Sequence[str], flaw: KnownFlaw) -> Cause:
    """Return the cause for a weakness that the settings of a store do not rule out."""
    unread = (f"{flaw.settings}, so check that first.",) if flaw.settings else ()
    return Cause(
        kind=CauseKind.STORE_WEAKNESS,
        services=tuple(services),
        subject=flaw.subject,
        evidence=flaw.text,
        is_only_possible=True,
        notes=(*unread, *flaw.notes),
        remedy=flaw.remedy,
    )


def two_leaders(
    services: Sequence[str], *, old: str, new: str, overlap_s: float, flaw: KnownFlaw | None
) -> Cause:
    """Return the cause for two nodes that led at once. `flaw` is the setting that allows it."""
    notes: tuple[str, ...] = ()
    remedy: Remedy | None = Remedy("keep the old leader from taking writes once another one leads.")
    if flaw is not None:
        notes, remedy = (f"{flaw.settings}: {flaw.text}", *flaw.notes), flaw.remedy
    return Cause(
        kind=CauseKind.TWO_LEADERS,
        services=tuple(services),
        evidence=(
            f"{old} and {new} both acknowledged writes as the leader, "
            f"for {format_duration(overlap_s)}."
        ),
        notes=notes,
        remedy=remedy,
    )


def fragile_dataset(services: Sequence[str], datasets: str, *, flaw: str, remedy: str) -> Cause:
    """Return the cause for datasets of the user with a `flaw`, such as `is unlogged`."""
    return Cause(
        kind=CauseKind.FRAGILE_DATASET,
        services=tuple(services),
        subject=flaw,
        evidence=f"{datasets} {flaw}.",
        has_hit_own_data=True,
        remedy=Remedy(remedy) if remedy else None,
    )


def only_copy_damaged(services: Sequence[str], software: str) -> Cause:
    """Return the cause for a single server that refuses its damaged data."""
    return Cause(
        kind=CauseKind.ONLY_COPY_DAMAGED,
        services=tuple(services),
        evidence=f"{software} has rightly refused the damaged data, and no other node has it.",
        remedy=Remedy("only a backup helps. Take one regularly, and test it with `backups`."),
    )


def node_exited(service: str, node: str, risks: Sequence[str], *, rejects_files: bool) -> Cause:
    """Return the cause of some `risks` for a node that has exited for good."""
    fate = "has exited, and nothing restarts it"
    if rejects_files:
        fate = "finds damage in its files at each start, and exits"
    return Cause(
        kind=CauseKind.NODE_EXITED,
        services=(service,),
        subject="damaged files" if rejects_files else "",
        evidence=f"{node} {fate}. See the end of its log.",
        risks=tuple(map(str, risks)),
    )
