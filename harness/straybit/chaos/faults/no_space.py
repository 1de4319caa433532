"""The effect of `FullDisk` on real disks.

A full disk still takes writes into the blocks that its files have. So the receipt proves only
that it was full, and a verdict needs a sign that a node has met that.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from http import HTTPStatus

from typing_extensions import override

from straybit.chaos.checkers.availability import find_symptoms
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.operations import Operation, StoreLayout
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.site import Site
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError

WRITING_S = 0.5
"""How long to write at full speed between two checks for a sign of a full disk.

That uses up the space left in the last block of a store's log file.
"""


def find_signs(layout: StoreLayout, log: Sequence[Operation], filled_at: float) -> Iterator[str]:
    """Describe each sign of a full disk in a store's replies to the workload's requests.

    Failed requests are a sign only on a node that had none before the disk was filled.
    The HTTP status 507 is a sign on any node, unless it was also seen before.
    It counts even if the workload has then made room, and sent the write again.
    """
    full = [write for write in log if write.http.status == HTTPStatus.INSUFFICIENT_STORAGE]
    if full and all(write.ended >= filled_at for write in full):
        yield f"{full[0].node} answered {full[0].error}"
    yield from sentences(find_symptoms(StoreLog(layout, log), filled_at, since=filled_at))


class NoSpace(Fault):
    """A fault that fills the disks of some nodes, and restarts those that exit because of that."""

    needs_trial = needs_preparation = True

    def __init__(self, name: str, host: str, free: int, site: Site) -> None:
        if not isinstance(free, int) or free < 0:
            raise FlipIdError(f"{name}: free= must be a number of bytes, 0 or more")
        self._disks = site.disks.of_nodes(site.members(host), name, halts=False)
        self.name = name
        self.description = f"the full disk of {host}"
        self.services = self._disks.nodes
        self._host = host
        self._free = free
        self._clock = site.clock
        self._workloads: WorkloadSet | None = None
        self._began = 0.0
        self._receipt = ""
        self._sign = ""
        self._starts_left = 0
        self.own_probe = HealthProbe("exits", self._start_crashed)

    @override
    def prepare(self) -> None:
        self._disks.prepare()

    @override
    def aim(self, workloads: WorkloadSet) -> None:
        self._workloads = workloads

    @override
    def apply(self) -> None:
        self._began = self._clock.now()
        self._receipt = f"{self._host} had {format_size(self._disks.fill(self._free))} free"

    @override
    def await_evidence(self, timeout_s: float, *, is_alone: bool) -> None:
        """Keep writing until there is a sign that a node has run out of disk space.

        Failed writes are only a sign if no other fault explains them.
        """

        def has_sign() -> bool:
            self._sign = self._disks.sign_of_no_space(self._began, is_alone=is_alone)
            if is_alone and not self._sign:
                self._sign = self._find_symptom()
            if not self._sign:
                self._write_more()
            return bool(self._sign)

        self._clock.wait_until(has_sign, timeout_s, every_s=0.2)

    def _find_symptom(self) -> str:
        written = self._workloads.unique_values() if self._workloads else ()
        by_store = (find_signs(one.layout, one.operations(), self._began) for one in written)
        return next(itertools.chain(*by_store), "")

    def _write_more(self) -> None:
        workloads = self._workloads
        if workloads is None or any(one.layout.why_stopped for one in workloads):
            return
        deadline = self._clock.now() + WRITING_S
        while self._clock.now() < deadline and not workloads.must_wait():
            workloads.write_now()

    @override
    def receipts(self) -> list[str]:
        return [self._receipt]

    @override
    def describe_effect(self) -> str:
        return f"{self._receipt}, and then {self._sign}" if self._sign else self._receipt

    @override
    def explain_doubt(self) -> str:
        if self._sign:
            return ""
        return (
            f"nothing shows that {self._host} met its full disk. Its files may have room left: "
            "store more data inside the `with` block, as with cluster.exec. "
            "If it logs that in its own words, add the pattern to `checks`"
        )

    def revert(self) -> None:
        """End a full-disk fault: free the space, and start the nodes that have crashed.

        Also look once more for a sign that a node ran out of space,
        since the trial does not wait for one if an assertion of the test has failed.
        """
        self._disks.make_room()
        self._sign = self._sign or self._disks.sign_of_no_space(self._began, is_alone=False)
        self._starts_left = len(self.services)
        self._start_crashed()

    def _start_crashed(self) -> list[Problem]:
        """Start the nodes that have crashed because their disk was full.

        Such a node may take a while to exit, so this runs repeatedly, as a probe that never fails.
        """
        if self._starts_left and self._disks.start_crashed():
            self._starts_left -= 1
        return []
