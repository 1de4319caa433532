"""The interfaces through which a target damages the disks of its nodes."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import msgspec

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.rot import RotHistory, RotRead
from straybit.chaos.workload.unique_values import UniqueValues
from straybit_faults.disk.private.protocol import CutResult, DiskUsage
from straybit_faults.disk.protocol import FileStatus


class StorageControl(Protocol):
    """An interface that injects faults into the disk and the clock of a storage node.

    Each method returns a mapping with the affected setting or data `before` and `after` its change.
    """

    def rot(self, bucket: str, key: str, offset: int, bit: int) -> Mapping[str, Any]:
        """Flip one bit of a stored object."""

    def disk(self, *, delay_ms: int = 0, free: int = -1) -> Mapping[str, Any]:
        """Make a node's disk slow or full; without arguments, make it work normally again."""

    def clock(self, offset_s: int) -> Mapping[str, Any]:
        """Set the node's clock ahead by `offset_s` seconds."""


class RotAim(msgspec.Struct, frozen=True, repr_omit_defaults=True):
    """The options of a bit rot fault: which file to damage, and how.

    `BitRot` describes the members.
    """

    host: str
    bucket: str | None = None
    key: str | None = None
    offset: int | None = None
    bit: int | None = None
    value: str | bytes | None = None
    path: str | None = None
    zero: int = 0
    truncate: bool = False
    restart: bool = True
    control: bool = False


class FileDamage(ABC):
    """A bit rot fault: damage to one file of `node`, which stays unless the node repairs it."""

    node: str
    history: RotHistory
    """The record of the damage, which `inflict` sets."""
    needs_trial = True
    """Whether the damage needs a trial's preparation and workload.

    If not, it is judged outside a trial, too.
    """

    def prepare(self) -> None:  # noqa: B027 - optional
        """Prepare to damage a node's file, before the trial's workload starts."""

    @abstractmethod
    def inflict(self, written: Sequence[UniqueValues]) -> None:
        """Damage the file chosen for bit rot. `written` is what the workload has stored."""

    @abstractmethod
    def inspect(self) -> FileStatus:
        """Return whether a file with bit rot is still damaged on its node's disk."""

    @abstractmethod
    def read(self) -> Sequence[RotRead]:
        """Read the data that was stored before bit rot, through the damaged node and others."""

    @abstractmethod
    def find_copies(self) -> Mapping[str, str]:
        """Find the other nodes to which bit rot was replicated; return a damaged file of each."""

    def is_down(self) -> bool:
        """Return whether the node with a damaged file has exited, and is not coming back."""
        return False

    def read_without_node(self) -> Sequence[RotRead]:
        """Stop the node that has a damaged file, and read the data through the other nodes."""
        return ()


class NodeDisks(ABC):
    """An interface to the nodes' disks that one fault hits, such as a power failure or full disk.

    Methods raise InvalidTrial.
    """

    nodes: tuple[str, ...]

    @abstractmethod
    def prepare(self) -> None:
        """Sync the nodes' disks before a fault, so that only later writes can be lost.

        Raises InvalidTrial and FlipIdError.
        """

    @abstractmethod
    def halt(self) -> None:
        """Kill all nodes whose disks the fault affects, at one instant."""

    @abstractmethod
    def start(self) -> None:
        """Start the nodes whose disks the fault affects, unless they are running."""

    @abstractmethod
    def start_crashed(self) -> bool:
        """Start the crashed services that use the disks which the fault affects.

        Return whether there were any.
        """

    @abstractmethod
    def cut_power(self, *, is_torn: bool, is_control: bool) -> dict[str, CutResult]:
        """Simulate a power failure: discard what the killed nodes have not synced to disk.

        Return the result for each node.
        """

    def keeps_writes(self, node: str, path: str) -> bool:
        """Return whether a node's file is known to hold data saved through the application."""
        return False

    @abstractmethod
    def erase(self) -> None:
        """Remove all files from the disks of the nodes that the fault has killed."""

    @abstractmethod
    def fill(self, free: int) -> int:
        """Fill each node's disk until about `free` bytes remain.

        Return the largest number of bytes that remains free on any of them.
        """

    @abstractmethod
    def make_room(self) -> None:
        """Free the space that was taken to fill the nodes' disks."""

    @abstractmethod
    def sign_of_no_space(self, since: float, *, is_alone: bool) -> str:
        """Return evidence that a node ran into its full disk, such as a log line or exit; or "".

        `is_alone` means that no other fault could have caused an error in its log.
        """

    @abstractmethod
    def usage(self, node: str) -> DiskUsage:
        """Count the files of a node."""

    @abstractmethod
    def search(self, node: str, pattern: str, *, only_changed: bool = False) -> set[str]:
        """Return the strings in a node's files that match a pattern.

        With `only_changed`, search only the files that the node has changed since `prepare`.
        """

    @abstractmethod
    def find_elsewhere(self, node: str, pattern: str) -> str:
        """Search the files that a node wrote outside its volumes for a regular expression.

        Return the path of a file that matches, or "".
        """


class Disks:
    """The interface for damaging a target's disks. This base class refuses every disk fault."""

    are_real = False
    """Whether the disks are real file systems, and not simulated inside the nodes."""

    def of_nodes(self, members: Sequence[str], fault: str, *, halts: bool) -> NodeDisks:
        """Return an object through which a fault acts on the disks of the given nodes.

        Raises FlipIdError if the fault is refused.
        """
        raise UnsupportedError(f"{fault} needs the volumes of a compose file. Use Kill.")

    def damage(self, aim: RotAim) -> FileDamage:
        """Return an object that can later damage the file that `aim` selects.

        Raises FlipIdError if the damage is refused.
        """
        raise _out_of_reach(aim.host)

    def control(self, node: str, fault: str) -> StorageControl:
        """Return an object that injects faults into a node's disk and clock.

        Raises FlipIdError.
        """
        raise _out_of_reach(node)

    def missing_permission(self) -> str | None:
        """Return the reason why this target refuses all disk faults, or None if it does not."""
        return None

    def why_unwritten(self, service: str) -> str:
        """Return why data that is saved through the application would not reach a service's disk.

        A full disk then cannot be tested.
        Return "" if such writes would reach the service's volume.
        """
        return "only a compose file has an application"

    @property
    def is_damaged(self) -> bool:
        """Whether a fault has changed files or containers, so the cluster must be replaced."""
        return False

    def release(self) -> None:
        """Clean up after the disk faults of a test. Raises BackendError."""


def _out_of_reach(node: str) -> UnsupportedError:
    return UnsupportedError(
        f"straybit cannot reach the disk or clock of {node}. Use Kill, Pause or Restart."
    )
