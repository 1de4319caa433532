"""The requests of the agent that copies an application, and its answers.

A *part* is one volume, folder or file. It has the same name in `VOLUMES`, where the agent can only
read the original, in `SEED`, and in `COPIES`.
"""

from __future__ import annotations

import msgspec

from straybit_faults.disk.conventions import Disposables
from straybit_faults.disk.protocol import MountKind

SEED = "/seed"
COPIES = "/copies"
COPIED_FILE = "file"
"""The name of a single file in its volume. A folder's entries keep theirs."""
MAX_OMITTED_FILES = 1_000
"""How many of its largest files a part or a layer may lack."""


class SourceFacts(msgspec.Struct, frozen=True, kw_only=True):
    """What is behind a mount. A device that leads nowhere, such as /dev/null, `is_harmless`."""

    kind: MountKind
    is_harmless: bool = False
    has_socket: bool = False
    has_special_file: bool = False
    """A socket, a pipe or a device. A program can write to those in a read-only mount."""


class PartSize(msgspec.Struct, frozen=True, kw_only=True):
    """The bytes that a copy of a part's files takes, and whether a path in it has a marker.

    `largest` has the sizes of its largest files. If the seed `can_clone` them, they take no room.
    """

    size: int = 0
    folder_bytes: int = 0
    """What its folders take, besides `size`."""
    has_marker: bool = False
    largest: dict[str, int] = {}
    can_clone: bool = False


class Change(msgspec.Struct, frozen=True):
    """A path that has changed since it was last read, and the name of its `part`.

    If it `is_settled`, the files of that reading are nevertheless of one moment during it.
    """

    path: str
    part: str = ""
    is_settled: bool = False


class Room(msgspec.Struct, frozen=True, kw_only=True):
    """The bytes that the engine has left."""

    disk: int
    memory: int


class Traces(msgspec.Struct, frozen=True, kw_only=True):
    """The paths of the files that belong to the original's processes or addresses."""

    pid_files: tuple[str, ...] = ()
    address_files: tuple[str, ...] = ()


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class InspectSource(_Request, frozen=True):
    """Return the `SourceFacts` of an original."""

    name: str


class MeasurePart(_Request, frozen=True, kw_only=True):
    """Return the `PartSize` of an original."""

    name: str
    excluded: tuple[str, ...]
    marker: str


class MeasureRoom(_Request, frozen=True):
    """Return the `Room`."""


class MirrorPart(_Request, frozen=True, kw_only=True):
    """Copy an original to the seed for the first time. `Mirror` describes the fields."""

    name: str
    excluded: tuple[str, ...]
    omitted: tuple[str, ...]
    disposables: Disposables
    reserve_bytes: int


class ReadPart(_Request, frozen=True):
    """Read all of a part again. Return a `Change`, or None."""

    name: str
    is_strict: bool


class ReadBusy(_Request, frozen=True):
    """Read what keeps changing in all parts, until that rests. Return a `Change`, or None."""

    is_strict: bool


class FindTraces(_Request, frozen=True):
    """Return the `Traces` in the seed. `subnets` are those of the original.

    A single file has the path "" there, and is judged by its `source` on the host.
    """

    name: str
    subnets: tuple[str, ...]
    source: str


class FillPart(_Request, frozen=True, kw_only=True):
    """Make a copy equal to the seed, without the files that are `omitted`.

    In the `address_files`, each of the `subnets` is replaced by its value.
    """

    name: str
    omitted: tuple[str, ...] = ()
    address_files: tuple[str, ...] = ()
    subnets: dict[str, str] = {}


CopyRequest = (
    InspectSource
    | MeasurePart
    | MeasureRoom
    | MirrorPart
    | ReadPart
    | ReadBusy
    | FindTraces
    | FillPart
)
