"""Say why new containers lack data, and which lines would keep it. This module does no I/O."""

from __future__ import annotations

import itertools
import json
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from straybit.chaos.history.records import Diagnosis
from straybit.targets.compose.disks.data_folders import ROOT, DataFolder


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
    folder_setting: str = ""

    def points(self) -> list[str]:
        """Return where it needs a volume, and can have one."""
        return sorted({folder.point for folder in (*self.unmounted, *self.anonymous)} - {ROOT})


def diagnose(containers: Sequence[LeftBehind], taken: Collection[str] = ()) -> Diagnosis | None:
    """Return None if all data has reached the new containers. `taken` has names of volumes."""
    affected = [one for one in containers if any(_causes(one))]
    services = list({one.service: one for one in affected}.values())
    if not services:
        return None
    cause = " ".join(sentence for one in services for sentence in _causes(one))
    lines = list(_remedies(services, taken))
    if len(services) < len(affected):
        lines.append("Replicas cannot share these, so give each a service of its own.")
    lines.append("That change replaces the containers, too. First save any data that you need.")
    lines.append("A cache that may start empty needs no change.")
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


def _remedies(services: Sequence[LeftBehind], taken: Collection[str]) -> Iterator[str]:
    if lines := list(_compose_lines(services, taken)):
        yield "add these lines to the compose file:"
        yield from (f"    {line}" for line in lines)
    for one in services:
        setting = f"`{one.folder_setting}`" if one.folder_setting else "the data folder"
        if any(folder.point == ROOT for folder in one.unmounted):
            yield f"{one.service} needs a named volume. Set {setting} to its mount point."
        elif one.points() and one.unused_points:
            point = one.unused_points[0]
            yield f"Or use the volume that {one.service} has: set {setting} to {point}."


def _compose_lines(services: Sequence[LeftBehind], taken: Collection[str]) -> Iterator[str]:
    if changed := [one for one in services if one.points() or one.named_after_host]:
        yield "services:"
    volumes: list[str] = []
    for one in changed:
        yield f"  {one.service}:"
        if one.named_after_host:
            yield f"    hostname: {one.service}"
        mounts = []
        for point in one.points():
            volumes.append(_free_name(f"{one.service}-data", [*taken, *volumes]))
            mounts.append(f"{volumes[-1]}:{point}".replace("$", "$$"))
        if mounts:
            yield f"    volumes: {json.dumps(mounts)}"
    if volumes:
        yield "volumes:"
        yield from (f"  {volume}:" for volume in volumes)


def _free_name(stem: str, taken: Collection[str]) -> str:
    numbered = (f"{stem}-{number}" for number in itertools.count(2))
    return next(name for name in itertools.chain([stem], numbered) if name not in taken)
