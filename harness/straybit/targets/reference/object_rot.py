"""The disks of the model, and bit rot in one of their objects."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import quote

import msgspec

from straybit.chaos.disks import Disks, FileDamage, RotAim
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.host_faults import HostReceipt
from straybit.chaos.history.operations import DIGEST_LENGTH
from straybit.chaos.history.rot import ReadResult, RotChange, RotHistory, RotRead, RotReceipt
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.target import Time
from straybit.targets.reference.control import Control, ControlError
from straybit_faults.disk.protocol import FileStatus
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_nodes.defences import DEFENCES


class RottenCopy(msgspec.Struct, frozen=True):
    """An object on one node, with the digest that bit rot has given it."""

    bucket: str
    key: str
    digest: str


@dataclass
class ModelDisks(Disks):
    """`controls` are those of all storage nodes. `keep` gets the receipt of each bit rot."""

    controls: Mapping[str, Control]
    clock: Time
    keep: Callable[[HostReceipt], None]
    rotten_copies: list[RottenCopy] = field(default_factory=list)

    def damage(self, aim: RotAim) -> FileDamage:
        """See Disks."""
        return ObjectRot(aim, self)

    def control(self, node: str, fault: str) -> Control:
        """See Disks. Only storage nodes have a disk and a clock."""
        if node not in self.controls:
            hint = suggest_alternatives(node, self.controls, "there are")
            raise FlipIdError(f"{fault} needs a storage node; {hint}")
        return self.controls[node]


class ObjectRot(FileDamage):
    """One `BitRot`."""

    def __init__(self, rot: RotAim, disks: ModelDisks) -> None:
        self._control = disks.control(rot.host, "BitRot")
        if rot.value or rot.path or rot.zero or rot.truncate:
            raise UnsupportedError(
                "the model of S3 can only flip a bit of an object; "
                "value=, path=, zero= and truncate= need the volumes of a compose file"
            )
        self.node = rot.host
        self.needs_trial = rot.control or None in (rot.key, rot.offset, rot.bit)
        self._rot = rot
        self._disks = disks
        self._object = (rot.bucket or "", rot.key or "")
        self._was_read = False

    def inflict(self, written: Sequence[UniqueValues]) -> None:
        """See FileDamage."""
        rot = self._rot
        if rot.key is None:
            self._object = self._find_workload_object(written)
        bucket, key = self._object
        offset = rot.offset or 0
        before = self._control.stored_copy(bucket, key)
        now = self._disks.clock.now()
        byte = self._control.rot(bucket, key, offset, rot.bit, control=rot.control)
        self._rotten = self._control.stored_copy(bucket, key)
        # The same flip again undoes an earlier one.
        self._right = self._rotten if self._rotten.is_sound else before
        self._had_rotten_bytes = self._holders_of_rot()

        if self._rotten != self._right:
            digest = self._rotten.digest[:DIGEST_LENGTH]
            self._disks.rotten_copies.append(RottenCopy(bucket, key, digest))
        aimed = BitRot(
            rot.host, bucket, key, offset, rot.bit, restart=rot.restart, control=rot.control
        )
        self._disks.keep(HostReceipt(aimed, now, byte["before"], byte["after"]))
        change = RotChange(offset, f"{byte['before']:02x}", f"{byte['after']:02x}")
        path = quote(f"/{bucket}/{key}")
        self.history = RotHistory(
            receipt=RotReceipt(node=rot.host, path=path, changes=(change,), at=now),
            service=rot.host,
            is_control=rot.control,
            checks=tuple(DEFENCES),
            about=path,
        )

    def _find_workload_object(self, written: Sequence[UniqueValues]) -> tuple[str, str]:
        keys = {key for unique in written for key in unique.acknowledged}
        for stored in self._control.objects():
            if stored.key in keys:
                return stored.bucket, stored.key
        raise UnsupportedError(
            f"{self._rot.host} has none of the workload's objects; pass a bucket and a key"
        )

    def inspect(self) -> FileStatus:
        """See FileDamage."""
        is_repaired = False
        with suppress(ControlError):  # `read` reports that
            is_repaired = self._control.stored_copy(*self._object) == self._right
        return FileStatus(page_was_read=self._was_read, is_repaired=is_repaired)

    def read(self) -> list[RotRead]:
        """See FileDamage. A node reads its own copy first, but a balancer may never ask it."""
        node = self._rot.host
        try:
            served = self._control.served_copy(*self._object)
        except ControlError as error:
            return [RotRead(node, ReadResult.FAILED, str(error))]
        if served.stamp != self._right.stamp:  # the test has overwritten or deleted it
            return []
        self._was_read = True
        is_right = served.digest == self._right.digest
        return [RotRead(node, ReadResult.RIGHT if is_right else ReadResult.WRONG)]

    def find_copies(self) -> dict[str, str]:
        """See FileDamage."""
        nodes = sorted(self._holders_of_rot() - self._had_rotten_bytes)
        return dict.fromkeys(nodes, self.history.receipt.path)

    def _holders_of_rot(self) -> set[str]:
        holders = set()
        for node, control in self._disks.controls.items():
            with suppress(ControlError):  # the test may have stopped it
                digest = control.stored_copy(*self._object).digest
                if digest == self._rotten.digest != self._right.digest:
                    holders.add(node)
        return holders
