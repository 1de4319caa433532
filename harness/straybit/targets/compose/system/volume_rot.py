"""Bit rot in the volumes of a container."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Literal

from typing_extensions import override

from straybit.backends.containers.containers import service_of
from straybit.backends.threads import DeferredSignals
from straybit.chaos.disks import FileDamage, RotAim
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.rot import (
    MAX_EXITS,
    ReadResult,
    RotChange,
    RotHistory,
    RotRead,
    RotReceipt,
)
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.s3_clients import S3Route
from straybit.chaos.workload.tap import ClientTap
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.targets.compose.disks import stored_data
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.disks.stops import paused
from straybit.targets.compose.disks.stored_data import DataReader, StoredData
from straybit.targets.compose.disks.volumes import refuse_outside_path, volumes_in
from straybit.targets.compose.system.host import ComposeHost
from straybit_faults.disk import protocol
from straybit_faults.disk.protocol import DamagedFile, FileStatus, StoredFile
from straybit_faults.flip import FlipIdError

MAX_TRIED_NEEDLES = 3
"""How many pieces of data are looked for on other nodes. Each search reads all their files."""
MIN_TRACED_BYTES = 5
"""The fewest damaged bytes that are searched for on other disks. Fewer could match by chance."""


class VolumeRot(FileDamage):
    """Applies one bit rot fault to a file in a container's volumes, and reads the damaged data.

    The constructor raises FlipIdError, before any change, if the fault must not be applied to this
    cluster. The S3 clients of `routes` must not verify what they download, since it is the server
    that is tested.
    """

    _file: DamagedFile
    _readers: Sequence[DataReader]

    def __init__(
        self,
        rot: RotAim,
        host: ComposeHost,
        *,
        disks: CopyDisks,
        routes: Mapping[str, S3Route],
        requests: ClientTap,
    ) -> None:
        self._rot = rot
        self._host = host
        self._services = host.services
        self._disks = disks
        self._routes = routes
        self._requests = requests
        self._pattern = rot.path or "*"
        self.node, *replicas = host.containers_of(rot.host)
        if replicas:
            raise FlipIdError(f"BitRot needs one container of {rot.host}, such as {replicas[0]}")
        with self._explaining_refusals():
            disks.require_volumes(self.node)
            self._mounts = disks.nodes()
            refuse_outside_path(self._mounts[self.node], self._pattern)
        self._had_rotten_bytes: set[str] = set()

    @contextmanager
    def _explaining_refusals(self) -> Iterator[None]:
        try:
            yield
        except VolumeRefusedError as error:
            raise VolumeRefusedError(f"{self.node} cannot get bit rot: {error}.") from None

    # -- the damage --------------------------------------------------------------------------------

    @override
    def prepare(self) -> None:
        with self._explaining_refusals():
            self._disks.prepare_rot()
            self._disks.agent.do(protocol.StopWatching())
            self._disks.agent.do(protocol.CheckPath(self._mounts[self.node], self._pattern))

    @override
    def inflict(self, written: Sequence[UniqueValues]) -> None:
        rot = self._rot
        if rot.key is None and rot.value is None and rot.offset is None:
            for unique in written:
                if isinstance(unique, UniqueKeys):
                    stored_data.await_every_size(unique, self._is_on_disk)
                    stored_data.await_write_on_shard(unique, self._host.node_of(self.node))
        for store in self._host.driven:
            if self.node in store.containers:
                store.flush(self.node)
        workload = stored_data.workload_data(written)
        data = self._find_data(workload)
        request = protocol.DamageFile(
            mounts=self._mounts[self.node],
            pattern=self._pattern,
            needles=tuple(data.needles),
            offset=rot.offset or 0,
            kind=_kind_of(rot),
            bit=rot.bit,
            block_bytes=rot.zero,
        )
        halted = self._stopped() if rot.restart else paused(self._services, [self.node])
        with DeferredSignals(), self._explaining_refusals(), self._naming_holders(data), halted:
            self._file = self._disks.damage(request)
            self._had_rotten_bytes = set(self.find_copies())
            self.history = self._begin_history(data, written)
        # The ledger reads all other objects later.
        self._readers = [
            reader
            for reader in dict.fromkeys([*data.readers, *workload.readers])
            if reader.body is None or self._file.needle in reader.body
        ]

    @contextmanager
    def _naming_holders(self, data: StoredData) -> Iterator[None]:
        """If bit rot finds no data to damage on its node, add to the error which nodes have it."""
        try:
            yield
        except VolumeRefusedError as error:
            needles = [needle.data for needle in data.needles[:MAX_TRIED_NEEDLES]]
            holders = [
                node
                for node in self._mounts
                if any(self._is_on_disk(needle, node) for needle in needles)
            ]
            if not holders or self.node in holders:
                raise
            if self._rot.path:  # it may have other pieces of the data, in files that do not match
                message = f"{error}. Some of the data is in the volumes of {', '.join(holders)}"
                raise VolumeRefusedError(message) from None
            raise VolumeRefusedError(
                f"the data is not in its volumes, but in those of {', '.join(holders)}. "
                f"Write BitRot({self._host.node_of(holders[0])!r})"
            ) from None

    def _is_on_disk(self, data: bytes, node: str = "") -> bool:
        mounts = self._mounts[node or self.node]
        return bool(self._disks.agent.do(protocol.FindFiles(mounts, data)))

    @contextmanager
    def _stopped(self) -> Iterator[None]:
        was_stopped = self._services.ended(self.node) is not None
        try:
            self._services.stop_together([self.node])
            yield
        finally:
            if not was_stopped:
                self._services.start_together([self.node])

    def _find_data(self, workload: StoredData) -> StoredData:
        rot = self._rot
        if rot.bucket is not None and rot.key is not None:
            return self._find_object(rot.bucket, rot.key)
        if rot.value is not None:
            return self._find_value(rot.value.encode() if isinstance(rot.value, str) else rot.value)
        if rot.offset is not None:
            any_state = stored_data.state_readers(self._services, b"")
            return StoredData(readers=[*workload.readers, *any_state])
        if not workload.needles:
            raise UnsupportedError(
                f"{rot!r} aims at the workload's data, and there is none. "
                "Add `s3`, or `write` and `read`, to x-straybit, or pass value="
            )
        return workload

    def _find_object(self, bucket: str, key: str) -> StoredData:
        data = StoredData()
        for body, reader in stored_data.download(self._routes, bucket, key):
            data.needles += stored_data.needles_in(body, self._rot.offset)
            data.readers.append(reader)
        if not data.readers:
            raise FlipIdError(f"no S3 endpoint has /{bucket}/{key}; upload it before the trial")
        return data

    def _find_value(self, value: bytes) -> StoredData:
        data = StoredData(stored_data.needles_in(value, self._rot.offset))
        data.readers += stored_data.state_readers(self._services, value)
        for bucket, key in self._requests.objects():
            downloads = stored_data.download(self._routes, bucket, key)
            data.readers += [reader for body, reader in downloads if value in body]
        return data

    def _begin_history(self, data: StoredData, written: Sequence[UniqueValues]) -> RotHistory:
        file = self._file
        description = self._services.description
        changes = [
            RotChange(change.offset, change.before.hex(), change.after.hex())
            for change in file.changes
        ]
        now = self._host.clock.now()
        is_traced = self._rot.value is not None and len(file.rotten) >= MIN_TRACED_BYTES
        return RotHistory(
            receipt=RotReceipt(node=self.node, path=file.path, changes=tuple(changes), at=now),
            service=service_of(self.node),
            is_control=self._rot.control,
            checks=(*description.checks, *description.notices),
            rotten_text=file.rotten.decode(errors="replace") if is_traced else "",
            other_paths=file.other_paths,
            is_copy_of_queue=any(map(self._shares_queue, written)),
            why_unchecked=self._why_unchecked({reader.node for reader in data.readers}, written),
        )

    def _shares_queue(self, unique: UniqueValues) -> bool:
        nodes = unique.store.nodes
        return unique.layout.is_queue and len(nodes) > 1 and self._host.node_of(self.node) in nodes

    def _why_unchecked(self, readers: set[str], written: Sequence[UniqueValues]) -> str:
        """Return a message if no client reads from the node that bit rot has damaged, or else "".

        The damage would then go unseen. A client that reads through a gateway, such as an S3
        balancer, counts as reading from all nodes.
        """
        names = {self.node, self._host.node_of(self.node)}
        has_gateway = bool(readers - self._mounts.keys() or readers & self._routes.keys())
        if has_gateway or readers & names:
            return ""
        problem = (
            f"nothing reads the damaged data through {self.node}, so a wrong value would not show"
        )
        if self._rot.value is not None:
            return f"{problem}. Give that node a `state` that prints the value in x-straybit"
        if error := stored_data.why_unreadable(written, self._host.node_of(self.node)):
            return (
                f"{problem}. Its reads failed before the fault: {error}. If only the leader "
                "answers them, aim at that, with BitRot(cluster.leader())"
            )
        return f"{problem}. Give that node `read` in x-straybit"

    # -- its effects -------------------------------------------------------------------------------

    @override
    def inspect(self) -> FileStatus:
        return self._disks.agent.ask(protocol.InspectFile(self._file.number), FileStatus)

    @override
    def read(self) -> list[RotRead]:
        """Read the data that bit rot has damaged through each node not stopped on purpose."""
        skipped = set(filter(self._services.is_down_on_purpose, self._services.names))
        reads = []
        for reader in self._readers:
            if reader.node not in skipped:
                reads.append(reader.read(self._file.rotten))
                if reads[-1].result is ReadResult.UNANSWERED:
                    skipped.add(reader.node)
        return list(dict.fromkeys(reads))

    @override
    def find_copies(self) -> dict[str, str]:
        if len(self._file.rotten) < MIN_TRACED_BYTES:
            return {}
        own_volumes = volumes_in(self._mounts[self.node])
        copies = {}
        for node in sorted(self._mounts.keys() - self._had_rotten_bytes):
            mounts = self._mounts[node].items()
            unshared = {point: None if name in own_volumes else name for point, name in mounts}
            request = protocol.FindFiles(unshared, self._file.rotten)
            if files := self._disks.agent.ask(request, list[StoredFile]):
                copies[node] = files[0].path
        return copies

    @override
    def is_down(self) -> bool:
        services = self._services
        exits = [exit for exit in services.exits() if exit.service == self.node]
        count = sum(exit.t >= self.history.receipt.at for exit in exits)
        if not count or services.is_down_on_purpose(self.node):
            return False
        status = services.status(self.node)
        return status == "exited" or (status == "restarting" and count >= MAX_EXITS)

    @override
    def read_without_node(self) -> list[RotRead]:
        """Stop the node that bit rot has damaged, and read the affected data through other nodes.

        A read through a gateway is only returned if its value is wrong. A gateway stores nothing
        itself, so a failed read there shows no loss.
        """
        with self._stopped():
            reads = self.read()
        return [
            read for read in reads if read.node in self._mounts or read.result is ReadResult.WRONG
        ]


def _kind_of(rot: RotAim) -> Literal["flip", "zero", "truncate", "control"]:
    if rot.control:
        return "control"
    if rot.truncate:
        return "truncate"
    return "zero" if rot.zero else "flip"
