"""A power failure: nodes stop at once, and their disks lose what was not synced."""

from __future__ import annotations

from contextlib import nullcontext

import msgspec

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
        """Return its effects on a cluster. Raises FlipIdError if that cannot have them."""
        disks = site.disks.of_nodes(site.members(self.host), repr(self), halts=True)
        cut = _Cut(self, disks)
        return [_Powerless(cut, node) for node in disks.nodes]


class _Cut(DiskEvent):
    def __init__(self, value: PowerLoss, disks: NodeDisks) -> None:
        super().__init__(disks)
        self.value = value
        self.results: dict[str, CutResult] = {}
        self.doubt = ""

    def happen(self) -> None:
        disks = self.disks
        pattern = "|".join(digits_of(unique.run) for unique in self.written)
        with self.workloads.hurrying() if self.workloads else nullcontext():
            disks.halt()
        without_data = [
            node
            for node in disks.nodes
            if pattern and not disks.search(node, pattern, only_changed=True)
        ]
        self.results = disks.cut_power(is_torn=self.value.torn, is_control=self.value.control)
        for node, result in self.results.items():
            self.receipts[node] = _describe(node, result, MAX_NAMED_FILES)

        # A group may include nodes that store nothing, such as a coordinator or a dedicated master.
        idle = [node for node, result in self.results.items() if not result.was_written]
        if len(idle) < len(self.results):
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

    def _is_replica(self, node: str) -> bool:
        return any(unique.has_whole_copy(node) for unique in self.written)


class _Powerless(DiskOutage):
    comes_last = True

    def __init__(self, cut: _Cut, node: str) -> None:
        super().__init__(cut, node)
        self.name = repr(msgspec.structs.replace(cut.value, host=node))
        self.description = f"the power failure of {node}"
        self.is_control = cut.value.control
        self._cut = cut

    def describe_effect(self) -> str:
        return _describe(self._node, self._cut.results[self._node], MAX_FILES_IN_REASON)

    def explain_doubt(self) -> str:
        return self._cut.doubt


def _describe(node: str, result: CutResult, max_files: int) -> str:
    if not result.losses:
        return (
            f"{node} had synced everything"
            if result.was_written
            else f"{node} wrote nothing to its disk"
        )
    losses = sorted(result.losses, key=lambda loss: -loss.lost_bytes)
    parts = list(map(_describe_loss, losses[:max_files]))
    if others := losses[max_files:]:
        files = "file" if len(others) == 1 else "files"
        size = format_size(sum(loss.lost_bytes for loss in others))
        parts.append(f"and {len(others):,} more {files} lost {size}")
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
