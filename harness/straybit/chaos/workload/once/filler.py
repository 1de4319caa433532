"""Write at full speed, until some nodes have dropped a part of their log.

The filler is in no history, so its amount costs neither memory nor time in the audit.
"""

from __future__ import annotations

import threading
from collections.abc import Sequence
from contextlib import suppress

from straybit.chaos.workload.connections.replication import ReplicationLog
from straybit.chaos.workload.connections.room import Room
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import on_each
from straybit.chaos.workload.recorder import describe_error

FIRST_ROUND_WRITES = 20
"""How many writes the first round of filler has.

Each later round doubles the total, so that a short log gets little.
"""
MAX_ROUND_S = 3.0


class Filler:
    """Sends the extra writes that make a store or shard trim its replication log."""

    def __init__(
        self, log: ReplicationLog, clock: WorkloadClock, *, room: Room, max_bytes: float
    ) -> None:
        self.writes = 0
        self.size = 0
        self.trim_error = ""
        self._log = log
        self._clock = clock
        self._room = room
        self._max_bytes = max_bytes
        self._lock = threading.Lock()

    @property
    def is_used_up(self) -> bool:
        """Whether the writes that grow the replication log have reached their limit of bytes."""
        return self.size >= self._max_bytes

    def write(self, leader: str) -> None:
        """Send one write that only makes the replication log grow. Raises OSError."""
        self._room.take(1, self.size // max(1, self.writes))  # all writes have the same size
        size = self._log.write_filler(leader)
        with self._lock:
            self.writes += 1
            self.size += size

    def write_round(self, leader: str) -> None:
        """Grow the replication log with all clients for a moment. Raises OSError."""
        goal = max(FIRST_ROUND_WRITES, 2 * self.writes)
        ends_at = self._clock.now() + MAX_ROUND_S

        def run_client(_: int) -> None:
            while self.writes < goal and self._clock.now() < ends_at and not self.is_used_up:
                self.write(leader)

        on_each(run_client, range(self._log.clients), self._clock)

    def find_keepers(self, nodes: Sequence[str], position: int) -> list[str]:
        """Ask nodes to trim their replication logs; return those that still have a given position.

        Raises OSError and EndlessLogError.
        """
        for node in nodes:
            try:
                self._log.trim(node)
            except OSError as error:  # the user may lack the right, and the timer still runs
                self.trim_error = describe_error(error)
        return [node for node in nodes if not self._log.has_dropped(node, position)]

    def remove(self, leader: str) -> None:
        """Remove the data that was written only to grow the store's replication log.

        If that fails, it is removed with straybit's other data at the end of the run.
        """
        with suppress(OSError):
            self._log.remove_filler(leader)
