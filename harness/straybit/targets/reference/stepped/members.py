"""What a stepped trial does to gossip nodes and asks of them, on whatever backend they run."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from straybit.target import Backend, Notice
from straybit.targets.reference.beliefs import Beliefs
from straybit_faults.flip import Link
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.topology import Topology


class Members(Protocol):
    """A gossip-only cluster whose rounds are stepped: nothing happens between two calls.

    Every call may raise BackendError, ControlError, ProxyError and OSError when the host fails.
    """

    @property
    def topology(self) -> Topology:
        """The members and their links."""

    @property
    def backend(self) -> Backend:
        """The backend on which the members run."""

    def watch(self, link: Link, direction: Direction) -> None:
        """Count messages and notices from now on; a flip on `link` follows, in that direction."""

    def exchange(self, caller: str, peer: str) -> bool:
        """Carry out one exchange and everything it sets off; return False when it failed."""

    def heartbeat(self, name: str) -> None:
        """Have a member raise its own version."""

    def kill(self, name: str) -> None:
        """End a member at once, as SIGKILL does."""

    def start(self, name: str) -> None:
        """Start a member again: same disk, empty memory."""

    def views(self) -> Mapping[str, Beliefs]:
        """Return what each member that is up believes."""

    def marked(self) -> Mapping[str, frozenset[str]]:
        """Return the peers that each member that is up has marked as failed."""

    def silent(self) -> tuple[str, ...]:
        """Return the members that are up and do not answer."""

    def came(self) -> Mapping[str, int]:
        """Return how many messages of each kind passed on the watched link in that direction since `watch`."""

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the flipped frame, None where it never did."""

    def notices(self) -> list[Notice]:
        """Return who refused or could not read something since the last call."""
