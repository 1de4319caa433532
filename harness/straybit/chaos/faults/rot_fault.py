"""What a trial needs of a fault that damages a file."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence

from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.rot import RotHistory, RotRead
from straybit.chaos.workload.session import StoreSession
from straybit_faults.disk.protocol import FileStatus


class RotFault(Fault):
    """Damage that stays on a node's disk after the trial, unless the node repairs it."""

    sessions: Sequence[StoreSession] = ()
    """What the workload has stored. The trial sets this before `apply`."""
    history: RotHistory
    """`apply` sets this."""

    def prepare(self) -> None:
        """Do what must come before the trial checks that the system is steady."""

    def receipts(self) -> list[str]:
        """See Fault."""
        return [str(self.history.receipt)]

    def revert(self) -> None:
        """Do nothing, because the node has to find the damage."""

    @abstractmethod
    def inspect(self) -> FileStatus:
        """Return the status of the damaged file."""

    @abstractmethod
    def read(self) -> Sequence[RotRead]:
        """Read what was stored before the damage, also through the damaged node."""

    @abstractmethod
    def find_copies(self) -> Mapping[str, str]:
        """Return a file of each other node that has got the damaged bytes."""

    def is_down(self) -> bool:
        """Return whether the node has exited by itself, and is not coming back."""
        return False

    def read_without_node(self) -> Sequence[RotRead]:
        """Read through the other nodes while the damaged one is stopped."""
        return ()
