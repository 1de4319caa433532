"""Repairs replication: copies versions that a holder missed, lost or found damaged.

Theory of operation.
The mender is told about keys to repair by a coordinator whose leg failed (a hint),
by a read whose holders differ,
and by a read or the scrubber that found damage. It queues each key once, up to a limit.
To repair a key, it asks the holders for their records,
and copies the newest version, delete marker or bucket
to each holder that lacks it. As for any read, two holders must give valid answers:
so an acknowledged version is among the answers, and cannot be replaced by an older one.
A node that restarts cannot know what it missed,
and hints are lost if their node dies or has too many:
then a full comparison checks all records against those of every other node of the region,
in both directions.
Failed repairs are tried again, with a delay that doubles up to a limit;
if there is nothing to repair, nothing is sent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress

from straybit_nodes.background import Background
from straybit_nodes.storage.coordinator import Coordinator, newest_of
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.listing import MAX_KEYS
from straybit_nodes.storage.parts import parts_bucket
from straybit_nodes.storage.placement import REPLICAS, quorum
from straybit_nodes.storage.replica import is_obsolete_part
from straybit_nodes.storage.store import ObjectStore

KEYS_MAX = 4096
"""Maximum number of queued keys; beyond that, a full comparison is made instead."""
START_S = 8.0
"""Delay of the first comparison after a node has started, since a starting cluster is busy."""
PEER_PAUSE_S = 0.5
KEY_PAUSE_S = 0.05
"""Pauses after each compared node and each repaired key, so that requests still find free places.

Without them, the comparisons of eight nodes that start together make the first requests time out.
"""
FIRST_S = 0.5
"""Delay before the first try, since most failures of legs are short."""
LAST_S = 8.0
"""Maximum delay between tries,
and so the longest time that a returning node waits for the versions it missed.
"""
_ANSWER = 2 * 1024 * 1024
"""Size in bytes that is assumed for a page of records,
which determines the deadline of its request.
"""


class Mender:
    """Repairs queued keys while `background` runs, and keeps them when it is stopped.

    `on_mended` is called with (bucket, key) of each key that was copied.
    At most `keys_max` keys are queued; beyond that, a full comparison is made instead.
    """

    def __init__(
        self,
        coordinator: Coordinator,
        store: ObjectStore,
        on_mended: Callable[[str, str], None],
        *,
        keys_max: int = KEYS_MAX,
    ) -> None:
        self._node = coordinator.node
        self._coordinator = coordinator
        self._replicas = coordinator.replicas
        self._store = store
        self._on_mended = on_mended
        self._keys_max = keys_max
        self._keys: dict[tuple[str, str], None] = {}
        self._comparison_due = False
        self._wake = asyncio.Event()
        self.background = Background(self._run)

    @property
    def waiting(self) -> int:
        """Return the number of keys to repair, plus one if a full comparison is due."""
        return len(self._keys) + self._comparison_due

    def note(self, bucket: str, key: str) -> None:
        """Queue a key for repair, or a bucket if the key is empty."""
        if len(self._keys) >= self._keys_max:
            self._comparison_due = True
        else:
            self._keys[bucket, key] = None
        self._wake.set()

    def start(self) -> None:
        """Start with a full comparison, since it is unknown what this node missed."""
        self._comparison_due = True
        self._wake.set()
        self.background.start()

    async def work(self, *, peer_pause_s: float = 0.0, key_pause_s: float = 0.0) -> bool:
        """Repair all queued keys now, with a pause after each; return whether none is left."""
        whole = False
        if self._comparison_due or self._store.unnamed:
            self._comparison_due = False
            whole = await self._compare_all(peer_pause_s)
        for bucket, key in list(self._keys):
            with suppress(S3Error, OSError):
                if await self._mend(bucket, key):
                    self._keys.pop((bucket, key), None)
            await asyncio.sleep(key_pause_s)
        if whole and not self._keys and len(self._replicas) >= REPLICAS:
            self._store.give_up()
        return not self.waiting

    async def _run(self) -> None:
        wait_s = START_S
        while True:
            await self._wake.wait()
            await asyncio.sleep(wait_s)
            self._wake.clear()
            if await self.work(peer_pause_s=PEER_PAUSE_S, key_pause_s=KEY_PAUSE_S):
                wait_s = FIRST_S
            else:
                wait_s = min(2 * wait_s, LAST_S)
                self._wake.set()

    async def _mend(self, bucket: str, key: str) -> bool:
        """Repair a key; return whether all holders have the newest version now."""
        if is_obsolete_part(self._store, bucket, key):
            return True
        holding = self._coordinator.holders(bucket, key)
        found = await self._coordinator.survey(bucket, key)
        newest = newest_of(found.values())
        if newest is None or len(found) < quorum(holding):
            return newest is None and len(found) == len(holding)
        having = {
            name: record
            for name, record in found.items()
            if record and record.stamp == newest.stamp
        }
        differ = len({record.contents for record in having.values()}) > 1
        if not self._store.is_sound(bucket, key):
            having.pop(self._node, None)
        lacking = [name for name in holding if name not in having]
        if differ:
            await self._coordinator.settle(newest)
        elif not lacking:
            return True
        elif not await self._coordinator.spread(newest, [*having], lacking, len(lacking)):
            return False
        self._on_mended(bucket, key)
        return True

    async def _compare_all(self, pause_s: float) -> bool:
        """Compare with every other node, and queue every key that differs between holders.

        Return whether every node answered and could read all its records;
        if one did not answer, compare again later.
        """
        for bucket, key in self._store.damaged():
            self.note(bucket, key)
        compared = []
        for other in self._replicas:
            if other != self._node:
                compared.append(await self._compare_with(other))
                await asyncio.sleep(pause_s)
        self._comparison_due |= None in compared
        return all(compared)

    async def _compare_with(self, other: str) -> bool | None:
        """Compare with another node.

        Return whether it could read all its records, or None if it did not answer.
        """
        in_time, replica = self._coordinator.legs.await_in_time, self._replicas[other]
        try:
            theirs = {
                (record.bucket, ""): record.stamp
                for record in await in_time(replica.buckets(), _ANSWER)
            }
            buckets = {bucket for bucket, _ in theirs} | {
                record.bucket for record in self._store.buckets()
            }
            whole = True
            for bucket in sorted(buckets | set(map(parts_bucket, buckets))):
                after: str | None = ""
                while after is not None:
                    batch = await in_time(
                        replica.scan(bucket, "", after, MAX_KEYS, partial=True), _ANSWER
                    )
                    theirs |= {(bucket, item.key): item.stamp for item in batch.items}
                    whole &= not batch.partial
                    after = batch.items[-1].key if batch.more and batch.items else None
        except OSError:
            return None
        own = {(record.bucket, record.key): record.stamp for record in self._store.records()}
        for bucket, key in sorted({name for name, _ in own.items() ^ theirs.items()}):
            holding = self._coordinator.holders(bucket, key)
            if (
                self._node in holding
                and other in holding
                and not is_obsolete_part(self._store, bucket, key)
            ):
                self.note(bucket, key)
            await asyncio.sleep(0)  # lets the event loop answer requests in between
        return whole
