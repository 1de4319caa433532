"""`scrub`: slowly reads all stored bytes in the background, to find damage before a client does.

A pass checks each file that exists when it begins.
It pauses between files, so that it reads at most `RATE` bytes
per second, and waits `EVERY_S` before the next pass.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from straybit_nodes.background import Background
from straybit_nodes.storage.record import Damaged
from straybit_nodes.storage.store import ObjectStore

RATE = 4 * 1024 * 1024
"""Bytes per second; a higher value finds damage sooner, but slows down clients' requests."""
EVERY_S = 60.0
"""Time between the end of one pass and the start of the next."""
FILE_COST = 16 * 1024
"""Bytes added to the size of each file, since opening a file costs as much as reading this many."""


def pause_s(size: int, rate: float) -> float:
    """Return how long to wait after a file of `size` bytes, to average `rate` bytes/s."""
    return (size + FILE_COST) / rate


class Scrubber:
    """Checks one store while `background` runs, for the first time after `EVERY_S`.

    `on_damage` is called with (bucket, key, why) for each file that is moved to quarantine.
    """

    def __init__(self, store: ObjectStore, on_damage: Callable[[str, str, str], None]) -> None:
        self._store = store
        self._on_damage = on_damage
        self.background = Background(self._run)

    async def one_pass(self, rate: float = RATE) -> tuple[int, int]:
        """Check every file once; return the number of files, and how many of them were damaged."""
        records = self._store.records()
        damaged = 0
        for record in records:
            damaged += await self._check_file(record.bucket, record.key, record.stamp)
            await asyncio.sleep(pause_s(record.size, rate))
        return len(records), damaged

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(EVERY_S)
            await self.one_pass()

    async def _check_file(self, bucket: str, key: str, stamp: str) -> bool:
        """Check one file; return whether it was moved to quarantine."""
        try:
            await asyncio.to_thread(self._store.read, bucket, key, verify=True)
        except Damaged as error:
            if await asyncio.to_thread(self._store.quarantine, bucket, key, stamp):
                self._on_damage(bucket, key, str(error))
                return True
        except OSError:
            pass  # the file was deleted, or the disk fails, which reads will report
        return False
