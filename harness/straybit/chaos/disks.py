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
    """Control of a storage node's disk and clock.

    Each method returns the state `before` and `after` its change.
    """

    def rot(self, bucket: str, key: str, offset: int, bit: int) -> Mapping[str, Any]:
        """Flip one bit of a stored object."""

    def disk(self, *, delay_ms: int = 0, free: int = -1) -> Mapping[str, Any]:
        """Make the disk slow or full; without arguments, make it work again."""

    def clock(self, offset_s: int) -> Mapping[str, Any]:
        """Set the node's clock ahead by `offset_s` seconds."""


class RotAim(msgspec.Struct, frozen=True, repr_omit_defaults=True):
    """Which file to damage, and how. `BitRot` describes the members."""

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
    """Damage to one file of `node`, which stays unless the node repairs it."""

    node: str
    history: RotHistory
    """The record of the damage, which `inflict` sets."""
    needs_trial = True
    """Whether the damage needs a trial's preparation and workload.

    If not, it is judged outside a trial, too.
    """

    def prepare(self) -> None:  # noqa: B027 - optional
        """Get ready to damage the file, before the workload starts."""

    @abstractmethod
    def inflict(self, written: Sequence[UniqueValues]) -> None:
        """Damage the file. `written` is what the workload has stored."""

    @abstractmethod
    def inspect(self) -> FileStatus:
        """Return the status of the damaged file."""

    @abstractmethod
    def read(self) -> Sequence[RotRead]:
        """Read what was stored before the damage, also through the damaged node."""

    @abstractmethod
    def find_copies(self) -> Mapping[str, str]:
        """Return one file from each other node that has received the damaged bytes."""

    def is_down(self) -> bool:
        """Return whether the node has exited by itself, and is not coming back."""
        return False

    def read_without_node(self) -> Sequence[RotRead]:
        """Read through the other nodes while the damaged one is stopped."""
        return ()


class NodeDisks(ABC):
    """The whole disks of the `nodes` that one fault hits. Methods raise InvalidTrial."""

    nodes: tuple[str, ...]

    @abstractmethod
    def prepare(self) -> None:
        """Sync the disks, so that only later writes can be lost. May also raise FlipIdError."""

    @abstractmethod
    def halt(self) -> None:
        """Kill the nodes at one instant."""

    @abstractmethod
    def start(self) -> None:
        """Start the nodes that are not running."""

    @abstractmethod
    def start_crashed(self) -> bool:
        """Start the crashed services that use these disks, and return whether there were any."""

    @abstractmethod
    def cut_power(self, *, is_torn: bool, is_control: bool) -> dict[str, CutResult]:
        """Discard what the halted nodes have not synced. Return the result for each node."""

    def keeps_writes(self, node: str, path: str) -> bool:
        """Return whether a file is known to hold writes made through the application."""
        return False

    @abstractmethod
    def erase(self) -> None:
        """Remove all files of the halted nodes."""

    @abstractmethod
    def fill(self, free: int) -> int:
        """Fill each disk until about `free` bytes remain. Return the largest remainder."""

    @abstractmethod
    def make_room(self) -> None:
        """Free the space that `fill` has taken."""

    @abstractmethod
    def sign_of_no_space(self, since: float, *, is_alone: bool) -> str:
        """Describe a log line or an exit that shows that a disk was full, or return "".

        `is_alone` means that no other fault could have caused a complaint.
        """

    @abstractmethod
    def usage(self, node: str) -> DiskUsage:
        """Count the files of a node."""

    @abstractmethod
    def search(self, node: str, pattern: str, *, only_changed: bool = False) -> set[str]:
        """Return the matches in a node's files, or in those that it changed since `prepare`."""

    @abstractmethod
    def find_elsewhere(self, node: str, pattern: str) -> str:
        """Return a matching file that a node has written outside its disks, or ""."""


class Disks:
    """The disks of a target, which by default cannot be damaged."""

    are_real = False
    """Whether the disks are real file systems, and not simulated inside the nodes."""

    def of_nodes(self, members: Sequence[str], fault: str, *, halts: bool) -> NodeDisks:
        """Return the disks of these nodes for a fault. Raises FlipIdError if it is refused."""
        raise UnsupportedError(f"{fault} needs the volumes of a compose file. Use Kill.")

    def damage(self, aim: RotAim) -> FileDamage:
        """Return the planned damage to one file. Raises FlipIdError if it is refused."""
        raise _out_of_reach(aim.host)

    def control(self, node: str, fault: str) -> StorageControl:
        """Return the control of a node's disk and clock. Raises FlipIdError."""
        raise _out_of_reach(node)

    def missing_permission(self) -> str | None:
        """Return why no disk may be damaged, or None."""
        return None

    def why_unwritten(self, service: str) -> str:
        """Return why writes through the application miss a service's volume, or ""."""
        return "only a compose file has an application"

    @property
    def is_damaged(self) -> bool:
        """Whether a fault has changed files or containers, so the cluster must be replaced."""
        return False

    def release(self) -> None:
        """End what the faults of a test have started. Raises BackendError."""


def _out_of_reach(node: str) -> UnsupportedError:
    return UnsupportedError(
        f"straybit cannot reach the disk or clock of {node}. Use Kill, Pause or Restart."
    )
