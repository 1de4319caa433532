"""Replicas: the nodes, including this one, whose records the coordinator reads and writes."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from straybit_nodes.storage.listing import Batch
from straybit_nodes.storage.parts import is_parts, part_key, split_part_key
from straybit_nodes.storage.record import Damaged, Record
from straybit_nodes.storage.store import ObjectStore

_INLINE = 64 * 1024
"""Maximum size in bytes of an object that is read in the event loop,
since using a thread would take longer.
"""


class ReplicaError(OSError):
    """Raised if another node cannot be reached, has no valid answer, or cannot store a version."""


class StaleVersionError(ReplicaError):
    """Raised if a replica refuses a version because it has a newer one, of `stamp`.

    It never stored the refused one.
    """

    def __init__(self, stamp: str) -> None:
        super().__init__(f"a newer version is there, of {stamp}")
        self.stamp = stamp


class Replica(Protocol):
    """A node that holds records.

    Every method raises OSError if the replica fails:
    ReplicaError, Damaged, TimeoutError, or an error of the disk.
    """

    async def put(self, record: Record, data: bytes) -> None:
        """Store a version durably; storing the same version again is not an error.

        Raises StaleVersionError.
        """

    async def find(self, bucket: str, key: str) -> Record | None:
        """Return the newest record, which may be a delete marker.

        If the key is empty, return the bucket's record.
        """

    async def fetch(
        self, bucket: str, key: str, span: range | None = None
    ) -> tuple[Record, bytes] | None:
        """Return the newest record with its data, or with only the bytes in `span`."""

    async def scan(
        self, bucket: str, prefix: str, after: str, limit: int, *, partial: bool = False
    ) -> Batch:
        """Return up to `limit` records after `after`, with delete markers.

        `partial` allows an incomplete list.
        """

    async def buckets(self) -> tuple[Record, ...]:
        """Return every bucket's record, including delete markers."""


@dataclass(eq=False)
class LocalReplica:
    """The node's own store; writes and long reads run in threads.

    `verify` enables `read-verify`, which compares stored bytes with their checksum on every read.
    If they differ, `on_damage` is called once with (bucket, key, why),
    the file is moved to quarantine,
    and the read fails.
    Storing the delete marker of an upload removes its parts.
    """

    store: ObjectStore
    verify: bool
    on_damage: Callable[[str, str, str], None]

    async def put(self, record: Record, data: bytes) -> None:
        """See Replica."""
        await asyncio.to_thread(self._put, record, data)

    async def find(self, bucket: str, key: str) -> Record | None:
        """See Replica."""
        return self.store.find(bucket, key)

    async def fetch(
        self, bucket: str, key: str, span: range | None = None
    ) -> tuple[Record, bytes] | None:
        """See Replica."""
        record = await self.find(bucket, key)
        if record is None or record.deleted:
            return None if record is None else (record, b"")
        try:
            if record.size <= _INLINE and not self.store.host.delay_s:
                return self.store.read(bucket, key, verify=self.verify, span=span)
            return await asyncio.to_thread(
                self.store.read, bucket, key, verify=self.verify, span=span
            )
        except Damaged as error:
            if await asyncio.to_thread(self.store.quarantine, bucket, key, record.stamp):
                self.on_damage(bucket, key, str(error))
            raise

    async def scan(
        self, bucket: str, prefix: str, after: str, limit: int, *, partial: bool = False
    ) -> Batch:
        """See Replica."""
        return self.store.list(bucket, prefix, after, limit, skip_unreadable=partial)

    async def buckets(self) -> tuple[Record, ...]:
        """See Replica."""
        return self.store.buckets()

    def _put(self, record: Record, data: bytes) -> None:
        if is_obsolete_part(self.store, record.bucket, record.key):
            return
        self._keep(record, data)
        if record.deleted and is_parts(record.bucket) and not split_part_key(record.key)[2]:
            self.store.drop(record.bucket, record.key[:-5], keep=record.key)

    def _keep(self, record: Record, data: bytes) -> None:
        if self.store.put(record, data):
            return
        with contextlib.suppress(Damaged):
            known = self.store.find(record.bucket, record.key)
            if known is None or known.stamp <= record.stamp:
                return
            replaced = self.store.replaced_stamp(record.bucket, record.key)
            if replaced < record.stamp:
                raise StaleVersionError(known.stamp)
            if replaced > record.stamp:
                raise ReplicaError(
                    "newer versions are there, and this one may have been here before them"
                )


def is_obsolete_part(store: ObjectStore, bucket: str, key: str) -> bool:
    """Return whether this is a part of a finished upload, and thus no longer needed."""
    if not is_parts(bucket) or not key:
        return False
    name, upload, number = split_part_key(key)
    with contextlib.suppress(Damaged):
        begun = store.find(bucket, part_key(name, upload, 0))
        return number > 0 and begun is not None and begun.deleted
    return False
