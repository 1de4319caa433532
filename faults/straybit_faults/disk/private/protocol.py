"""The requests that the agent of the private disks takes, and its answers."""

from __future__ import annotations

import msgspec

IMAGES = "/images"
"""The agent's folder on the engine's disk."""
DATA = "_data"
"""The folder of a volume's files. The agent has the folder above it in `VOLUMES`."""
UNCOVER = "uncover"
"""The argument with which the agent removes all covers, and exits."""


class FileLoss(msgspec.Struct, frozen=True):
    """What a power failure did to a file. Its path counts from the top of the volume.

    `lost_bytes` counts whole pages, unless the file only became shorter.
    """

    path: str
    lost_bytes: int = 0
    is_gone: bool = False
    is_back: bool = False
    is_empty: bool = False


class CutResult(msgspec.Struct, frozen=True):
    """Whether any file was written since `Sync`, and what was lost."""

    was_written: bool
    losses: tuple[FileLoss, ...]


class DiskUsage(msgspec.Struct, frozen=True):
    """The files that are not empty, and their size without holes."""

    files: int
    size: int


class DiskNeeds(msgspec.Struct, frozen=True, kw_only=True):
    """What a store needs of its disk. No file in a folder called `ignored` counts as its own."""

    room_bytes: int = 0
    ignored: str = ""


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class CreateDisks(_Request, frozen=True):
    """Make an empty disk for each volume, and return its device. This changes no volume.

    With `links`, the covers are symbolic links to the engine's own mounts of those devices.
    It has the name of such a volume for each of the user's.
    `coming_bytes` has the size of the data that some volumes get once they are covered.
    """

    links: dict[str, str] = {}
    needs: dict[str, DiskNeeds] = {}
    coming_bytes: dict[str, int] = {}


class CoverVolumes(_Request, frozen=True):
    """Copy each volume to its disk, and cover it. Its containers must have stopped."""


class UncoverVolumes(_Request, frozen=True):
    """Undo `CoverVolumes`. The containers must have exited."""


class Sync(_Request, frozen=True):
    """Make everything on all disks durable."""


class ListFull(_Request, frozen=True):
    """Return the volumes whose disks are full, apart from those that `Fill` has filled."""


class MeasureCapacity(_Request, frozen=True):
    """Return how many bytes of the engine's disk all private disks can take."""


class CutPower(_Request, frozen=True):
    """Lose all that is not synced on some disks, or, with a seed, only a part of it.

    Their containers must have exited. Returns a `CutResult` by volume.
    """

    volumes: tuple[str, ...]
    tear_seed: int | None = None
    is_control: bool = False


class Fill(_Request, frozen=True):
    """Leave only `free` bytes, and return how many are left."""

    volume: str
    free: int


class MakeRoom(_Request, frozen=True):
    """Undo `Fill`."""

    volume: str


class Erase(_Request, frozen=True):
    """Remove all files of a disk. Its containers must have exited."""

    volume: str


class Measure(_Request, frozen=True):
    """Return the `DiskUsage`."""

    volume: str


class Search(_Request, frozen=True):
    """Return the matches of a pattern in the names and the bytes of files.

    With `only_changed`, files that are as they were at the last `Sync` are left out.
    """

    volume: str
    pattern: str
    only_changed: bool = False


VolumeRequest = Fill | MakeRoom | Erase | Measure | Search
PrivateRequest = (
    CreateDisks
    | CoverVolumes
    | UncoverVolumes
    | Sync
    | ListFull
    | MeasureCapacity
    | CutPower
    | VolumeRequest
)
