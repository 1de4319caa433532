"""Bit rot in a stored object of the model, as the fault of a trial."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from urllib.parse import quote

import msgspec

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.host_faults import HostReceipt
from straybit.chaos.faults.rot_fault import RotFault
from straybit.chaos.history.rot import ReadResult, RotChange, RotHistory, RotRead, RotReceipt
from straybit.target import Time
from straybit.targets.reference.control import Control, ControlError
from straybit_faults.disk.protocol import FileStatus
from straybit_nodes.defences import DEFENCES


class ObjectRot(RotFault):
    """One `BitRot`. `controls` are those of all storage nodes. `keep` also gets the receipt."""

    def __init__(
        self,
        rot: BitRot,
        controls: Mapping[str, Control],
        *,
        clock: Time,
        keep: Callable[[HostReceipt], None],
    ) -> None:
        if rot.value or rot.path or rot.zero or rot.truncate:
            raise UnsupportedError(
                "the model of S3 can only flip a bit of an object; "
                "value=, path=, zero= and truncate= need the volumes of a compose file"
            )
        self.name = repr(rot)
        self.description = f"the bit rot on {rot.host}"
        self.is_control = rot.control
        self.services = (rot.host,)
        self._rot = rot
        self._controls = controls
        self._control = controls[rot.host]
        self._clock = clock
        self._keep = keep
        self._object = (rot.bucket or "", rot.key or "")
        self._was_read = False

    def apply(self) -> None:
        """See Fault."""
        rot = self._rot
        if rot.key is None:
            self._object = self._find_workload_object()
        bucket, key = self._object
        offset = rot.offset or 0
        before = self._control.stored_copy(bucket, key)
        now = self._clock.now()
        byte = self._control.rot(bucket, key, offset, rot.bit, control=rot.control)
        self._rotten = self._control.stored_copy(bucket, key)
        # The same flip again undoes an earlier one.
        self._right = self._rotten if self._rotten.is_sound else before
        self._had_rotten_bytes = self._holders_of_rot()

        aimed = msgspec.structs.replace(rot, bucket=bucket, key=key, offset=offset)
        self._keep(HostReceipt(aimed, now, byte["before"], byte["after"]))
        change = RotChange(offset, f"{byte['before']:02x}", f"{byte['after']:02x}")
        path = quote(f"/{bucket}/{key}")
        self.history = RotHistory(
            receipt=RotReceipt(node=rot.host, path=path, changes=(change,), at=now),
            service=rot.host,
            is_control=rot.control,
            checks=tuple(DEFENCES),
            about=path,
        )

    def _find_workload_object(self) -> tuple[str, str]:
        keys = {write.key for session in self.sessions for write in session.history.acknowledged}
        for stored in self._control.objects():
            if stored.key in keys:
                return stored.bucket, stored.key
        raise UnsupportedError(
            f"{self._rot.host} has none of the workload's objects; pass a bucket and a key"
        )

    def inspect(self) -> FileStatus:
        """See RotFault."""
        is_repaired = False
        with suppress(ControlError):  # `read` reports that
            is_repaired = self._control.stored_copy(*self._object) == self._right
        return FileStatus(page_was_read=self._was_read, is_repaired=is_repaired)

    def read(self) -> list[RotRead]:
        """See RotFault. A node reads its own copy first, but a balancer may never ask it."""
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
        """See RotFault."""
        nodes = sorted(self._holders_of_rot() - self._had_rotten_bytes)
        return dict.fromkeys(nodes, self.history.receipt.path)

    def _holders_of_rot(self) -> set[str]:
        holders = set()
        for node, control in self._controls.items():
            with suppress(ControlError):  # the test may have stopped it
                digest = control.stored_copy(*self._object).digest
                if digest == self._rotten.digest != self._right.digest:
                    holders.add(node)
        return holders
