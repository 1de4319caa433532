"""Choose the files to leave out of a copy for which a disk has no room. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from posixpath import commonpath, join

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.gaps import Gap


class NoRoomError(Exception):
    """Raised when the files to copy do not fit into the free disk space."""


@dataclass(frozen=True, kw_only=True)
class Load:
    """The disk space that the files of one volume, folder or container need when they are copied.

    The disk must hold `size` bytes, `copies` times. `largest` has the size of each file that may be
    left out to save space, and `omitted` that of each file that has been left out.
    """

    size: int
    copies: int = 1
    largest: Mapping[str, int] = field(default_factory=dict)
    omitted: Mapping[str, int] = field(default_factory=dict)

    def without(self, paths: Collection[str]) -> Load:
        """Return the disk space needed to copy a volume or folder without some of its files."""
        sizes = {path: self.largest[path] for path in paths}
        return Load(
            size=self.size - sum(sizes.values()),
            copies=self.copies,
            largest={path: size for path, size in self.largest.items() if path not in sizes},
            omitted={**self.omitted, **sizes},
        )


def count_bytes(loads: Iterable[Load]) -> int:
    """Return the total bytes of disk space needed to copy some volumes, folders and containers."""
    return sum(load.size * load.copies for load in loads)


def omit_largest(loads: Mapping[str, Load], room: int) -> dict[str, Load]:
    """Choose the fewest, largest files to leave out of a copy so that it fits into `room` bytes.

    Raises NoRoomError.
    """
    files = sorted(
        (size * load.copies, name, path)
        for name, load in loads.items()
        for path, size in load.largest.items()
    )
    omitted: dict[str, list[str]] = {name: [] for name in loads}
    excess = count_bytes(loads.values()) - room
    while excess > 0:
        if not files:
            raise NoRoomError
        saved, name, path = files.pop()
        omitted[name].append(path)
        excess -= saved
    return {name: load.without(omitted[name]) for name, load in loads.items()}


def describe_omitted(service: str, point: str, sizes: Mapping[str, int]) -> Gap:
    """Return a gap that says which files of a service were not copied for lack of disk space.

    Their paths are relative to the mount point `point`.
    """
    paths = [join(point, path) for path in sizes]
    place = commonpath(paths)
    size = format_size(sum(sizes.values()))
    files = f"{place} of {service} ({size})"
    if len(paths) > 1:
        largest = join(point, max(sizes, key=sizes.__getitem__))
        files = f"{count_of(len(paths), 'large file')} of {service} ({size}), such as {largest}"
    return Gap.of_data(service, place, f"The copy lacks {files}, since the disk has no room.")
