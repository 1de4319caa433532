"""Say why new containers lack data, and which lines would keep it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.chaos.history.records import Diagnosis
from straybit.targets.compose.disks.data_folders import DataFolder
from straybit.targets.compose.evidence.advised_edits import AdvisedEdits
from straybit.targets.compose.evidence.original_data import ServiceFolder


@dataclass(frozen=True)
class LeftBehind:
    """What the new container of a service lacks, or cannot find."""

    service: str
    unmounted: Sequence[DataFolder] = ()
    """The data that was in no volume."""
    anonymous: Sequence[DataFolder] = ()
    """The data in volumes that it did not get."""
    named_after_host: str = ""
    """A path in its data that has the old container's generated host name."""
    unused_points: Sequence[str] = ()
    """Where it has lasting volumes without any data."""

    def points(self) -> list[str]:
        """Return where it needs a volume."""
        return sorted({folder.point for folder in (*self.unmounted, *self.anonymous)})


def diagnose(containers: Sequence[LeftBehind], edits: AdvisedEdits) -> Diagnosis | None:
    """Return None if all data has reached the new containers."""
    services = list({one.service: one for one in containers if any(_causes(one))}.values())
    if not services:
        return None
    cause = " ".join(sentence for one in services for sentence in _causes(one))
    folders = [ServiceFolder(one.service, point) for one in services for point in one.points()]
    hosts = [one.service for one in services if one.named_after_host]
    lines = [
        edits.suggest_volumes(folders, hosts=hosts),
        "A cache that may start empty needs no change.",
    ]
    names = tuple(one.service for one in services)
    return Diagnosis(cause, "\n".join(lines), names, has_left_data=True)


def _causes(one: LeftBehind) -> Iterator[str]:
    for folder in one.unmounted:
        yield f"{one.service} keeps its data in {folder.path}, which is in no volume."
    for folder in one.anonymous:
        yield (
            f"{one.service} keeps its data in {folder.path}, "
            "in an anonymous volume that compose does not give to the new container."
        )
    if one.unused_points and (one.unmounted or one.anonymous):
        yield f"Its volume at {one.unused_points[0]} has none of that data."
    if one.named_after_host:
        yield (
            f"{one.service} has named {one.named_after_host} after its host, "
            "and each new container gets another host name."
        )
