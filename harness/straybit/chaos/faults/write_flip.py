"""A flip that changes one of the workload's writes on its way to another node.

It first looks for the beginning of the values that it writes itself. Older values do not count,
because nodes also exchange those to repair each other.
A message may have the id twice, as a key and as a value. Nothing on the wire says which of them
`read` will print, so the same bit changes in each.
If several writes pass unseen, the link is encrypted, or uses an unknown encoding. The flip then
takes a byte of what is sent during a write. It tries large pieces first, because heartbeats are
usually smaller than data.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Sequence

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.attribution import receiving_node
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.link_fault import LinkFault
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.workload.capabilities import FlipFollower, ValueWriter
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.values import VALUE_LENGTH, prefix_of, searchable_run
from straybit.chaos.workload.workload_set import WorkloadSet, on_each_store
from straybit_faults.receipt import Receipt

_LOG = logging.getLogger("straybit.targets")
"""The logger for warnings that pytest prints at once."""

SEARCHED_WRITES = 12
SEARCH_S = 3.0
"""How long to write before values that the proxy never sees count as hidden from it.

At least `SEARCHED_WRITES` writes are sent, too.
"""
BURST_SIZES = (4_096, 1_024, 512, 256, 128, 64, 16)
WRITES_PER_BURST = 3
BURST_S = 0.5
"""How long each size of a burst is tried, with at least `WRITES_PER_BURST` writes."""
WRITE_INTERVAL_S = 0.1


class WriteFlip(LinkFault):
    """A fault that flips a bit in one of the workload's writes as it crosses a link.

    It implements `BitFlip(link, write=True)`.
    The workload reads nothing while the flip waits, since that could hit a reply instead.
    """

    @override
    def join(self, system: InstrumentedSystem, label: str) -> None:
        super().join(system, label)
        self._clock = system.backend.clock
        self._checksum = system.checksum
        self._is_armed = False
        self._writers: list[ValueWriter] = []
        self._sizes = deque(BURST_SIZES)
        self._writes_left = SEARCHED_WRITES
        self._seconds_left = SEARCH_S

    @override
    def provoke(self, workloads: WorkloadSet | None) -> bool:
        """Send a write for the flip to hit. Raises UnsupportedError if there is no workload."""
        if self._has_matched:
            return False
        if workloads is None:
            raise UnsupportedError(
                "write=True needs a workload: add `stores`, `s3`, or `write` and `read`, "
                "to x-straybit, and do not set --straybit-max-writes to 0"
            )
        written = workloads.unique_values()
        if not self._is_armed:
            aim = {"text": self._mark_new_writes(written), "id_length": VALUE_LENGTH}
            self._arm(self._toxic.attributes | aim)
        elif self._writes_left <= 0 and self._seconds_left <= 0 and self._sizes:
            self._take_next_aim()
        began = self._clock.now()
        before = _count_acknowledged(written)
        self._writers = writers = ValueWriter.among(workloads)
        on_each_store(lambda writer: writer.write_for_flip(), writers)
        self._clock.pause(WRITE_INTERVAL_S)
        self._writes_left -= _count_acknowledged(written) - before
        self._seconds_left -= self._clock.now() - began
        return True

    def _mark_new_writes(self, written: Sequence[UniqueValues]) -> str:
        """Give the workload's future values a new prefix, and return it.

        A flip searches the traffic for that prefix, and so hits only the new writes.
        """
        run = searchable_run(written[0].store.new_run())
        for unique in written:
            unique.run = run
            unique.checksum = self._checksum
        return prefix_of(run)

    @override
    def apply(self) -> None:
        """Do nothing yet: the proxy only gets this flip once there is a write to corrupt."""

    def _arm(self, attributes: dict[str, object]) -> None:
        self._toxic = msgspec.structs.replace(self._toxic, attributes=attributes)
        self._is_armed = True
        super().apply()

    @override
    def receipts(self) -> list[Receipt]:
        """Return the receipt of a flip that has corrupted a workload's write, with all its bytes.

        The list is empty until the flip has hit.
        It hits only once, so the workload may then resume.
        """
        receipts = super().receipts()
        if receipts and self.selects_messages:
            for writer in FlipFollower.among(self._writers):
                writer.follow_flip(receiving_node(receipts[0]))
        self.selects_messages = not receipts
        if not receipts:
            return []
        all_copies = tuple(change for receipt in receipts for change in receipt.bytes)
        return [msgspec.structs.replace(receipts[0], bytes=all_copies)]

    @override
    def revert(self) -> None:
        if self._is_armed:
            self._is_armed = False
            super().revert()

    def _take_next_aim(self) -> None:
        self.revert()
        if self.receipts():  # it has hit at the last moment
            return
        if len(self._sizes) == len(BURST_SIZES):
            _LOG.warning(
                "straybit: No write can be seen on %s, which may be encrypted, "
                "or may carry no writes. "
                "Flipping a byte of what is sent during a write instead.",
                self._flip.link,
            )
        self._writes_left = WRITES_PER_BURST
        self._seconds_left = BURST_S
        self._arm({"burst": self._sizes.popleft(), "bit": 0, "control": self._flip.control})


def _count_acknowledged(written: Sequence[UniqueValues]) -> int:
    return sum(len(unique.acknowledged) for unique in written)
