"""A power failure: nodes stop at once, and their disks lose what was not synced."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import nullcontext

import msgspec
from typing_extensions import override

from straybit.chaos.disks import NodeDisks
from straybit.chaos.faults.disk_outage import DiskEvent, DiskOutage, format_size
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site
from straybit.chaos.workload.values import digits_of
from straybit_faults.disk.private.protocol import CutResult, FileLoss

MAX_NAMED_FILES = 20
MAX_FILES_IN_REASON = 2


class PowerLoss(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A power failure of a node, or of a whole group at once, at the end of the trial's block.

    Their volumes lose what was not synced, and they start again.
    With `torn=True`, a part of those pages survives, which the seed chooses.
    With `control=True`, everything is synced first.
    """

    host: str
    torn: bool = False
    control: bool = False

    def bind(self, site: Site) -> list[Fault]:
        """Return a power failure, as a fault, for each node of the named service or group.

        Raises FlipIdError if the cluster cannot have them.
        """
        disks = site.disks.of_nodes(site.members(self.host), repr(self), halts=True)
        cut = PowerCut(disks, disks.nodes, is_torn=self.torn, is_control=self.control)
        return [_Powerless(self, cut, node) for node in disks.nodes]


class PowerCut(DiskEvent):
    """A simulated power failure, in which the nodes' disks lose what was not synced.

    `holders` are the nodes that keep the workload's data.
    If they had nothing to lose, `doubt` says why the trial proves nothing.
    """

    def __init__(
        self,
        disks: NodeDisks,
        holders: Collection[str],
        *,
        is_torn: bool = False,
        is_control: bool = False,
    ) -> None:
        super().__init__(disks)
        self._holders = holders
        self._is_torn = is_torn
        self._is_control = is_control
        self.results: dict[str, CutResult] = {}
        self.doubt = ""

    @override
    def happen(self) -> None:
        disks = self.disks
        pattern = "|".join(digits_of(unique.run) for unique in self.written)
        with self.workloads.exposing() if self.workloads else nullcontext():
            disks.halt()
        without_data = [
            node
            for node in self._holders
            if pattern and not disks.search(node, pattern, only_changed=True)
        ]
        self.results = disks.cut_power(is_torn=self._is_torn, is_control=self._is_control)
        for node in self.results:
            self.receipts[node] = self._describe(node, MAX_NAMED_FILES)

        # A group may include nodes that store nothing, such as a coordinator or a dedicated master.
        idle = [node for node in self._holders if not self.results[node].was_written]
        if len(idle) < len(self._holders):
            idle = [node for node in idle if self._is_replica(node)]
        if idle:
            self.doubt = (
                f"{idle[0]} wrote nothing to its volumes during the trial, so the power "
                "failure could lose nothing. Check that it keeps its data there"
            )
        # A store may compress or encrypt its data, so only finding it elsewhere proves anything.
        for node in without_data:
            if path := disks.find_elsewhere(node, pattern):
                self.doubt = (
                    f"{node} keeps the workload's data in {path}, which is in no volume, "
                    "and so survives every power failure. Give that folder a volume, "
                    "or list it in `add_volumes`"
                )

    def describe(self, node: str) -> str:
        """Return a short description of the data that a node has lost in a power failure."""
        return self._describe(node, MAX_FILES_IN_REASON)

    def _describe(self, node: str, max_files: int) -> str:
        def rank(loss: FileLoss) -> tuple[bool, int]:
            return not self.disks.keeps_writes(node, loss.path), -loss.lost_bytes

        result = self.results[node]
        losses = tuple(sorted(result.losses, key=rank))
        return _describe(node, msgspec.structs.replace(result, losses=losses), max_files)

    def _is_replica(self, node: str) -> bool:
        return any(unique.has_whole_copy(node) for unique in self.written)


class _Powerless(DiskOutage):
    comes_last = True

    def __init__(self, value: PowerLoss, cut: PowerCut, node: str) -> None:
        super().__init__(cut, node)
        self.name = repr(msgspec.structs.replace(value, host=node))
        self.description = f"the power failure of {node}"
        self.is_control = value.control
        self._cut = cut

    def describe_effect(self) -> str:
        return self._cut.describe(self._node)

    def explain_doubt(self) -> str:
        return self._cut.doubt


def _describe(node: str, result: CutResult, max_files: int) -> str:
    if not result.losses:
        return (
            f"{node} had synced everything"
            if result.was_written
            else f"{node} wrote nothing to its disk"
        )
    losses = result.losses
    parts = list(map(_describe_loss, losses[:max_files]))
    if others := losses[max_files:]:
        files = "file" if len(others) == 1 else "files"
        lost_bytes = sum(loss.lost_bytes for loss in others)
        fate = f"lost {format_size(lost_bytes)}" if lost_bytes else "changed"
        parts.append(f"and {len(others):,} more {files} {fate}")
    return f"on {node}, {', '.join(parts)}"


def _describe_loss(loss: FileLoss) -> str:
    if loss.is_back:
        return f"{loss.path} came back"
    if loss.is_gone:
        return f"{loss.path} vanished with {format_size(loss.lost_bytes)}"
    if not loss.lost_bytes:
        return f"{loss.path} has an earlier size"
    verb = "were" if 1 < loss.lost_bytes < 1000 else "was"
    return f"{loss.path} lost {format_size(loss.lost_bytes)} that {verb} never synced"
