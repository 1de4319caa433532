"""The requests of the agent that copies an application, and its answers.

A *part* is one volume, folder or file. It has the same name in `VOLUMES`, where the agent can only
read the original, in `SEED`, and in `COPIES`.
"""

from __future__ import annotations

import msgspec

from straybit_faults.disk.protocol import MountKind

SEED = "/seed"
COPIES = "/copies"
COPIED_FILE = "file"
"""The name of a single file in its volume. A folder's entries keep theirs."""


class SourceFacts(msgspec.Struct, frozen=True, kw_only=True):
    """What is behind a mount. A device that leads nowhere, such as /dev/null, `is_harmless`."""

    kind: MountKind
    is_harmless: bool = False
    has_socket: bool = False
    has_special_file: bool = False
    """A socket, a pipe or a device. A program can write to those in a read-only mount."""


class PartSize(msgspec.Struct, frozen=True, kw_only=True):
    """The bytes that a copy of a part's files takes, and whether a path in it has a marker."""

    size: int = 0
    has_marker: bool = False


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
    """Return the `PartSize` of an original. The count stops above `max_bytes`."""

    name: str
    excluded: tuple[str, ...]
    marker: str
    max_bytes: int


class MeasureRoom(_Request, frozen=True):
    """Return the `Room`."""


class MirrorPart(_Request, frozen=True, kw_only=True):
    """Make the seed equal to an original. Return a path that has changed since the last time."""

    name: str
    excluded: tuple[str, ...]
    reserve_bytes: int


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


CopyRequest = InspectSource | MeasurePart | MeasureRoom | MirrorPart | FindTraces | FillPart
