"""What a member stores on disk: the time of its first start, and its core's last `Keep`.

They are in a memory-mapped file, so they survive SIGKILL without a write for each heartbeat.
They may be lost in a power failure.
"""

from __future__ import annotations

import mmap
from pathlib import Path
from struct import Struct

import msgspec

from straybit_nodes import machine
from straybit_nodes.gossip.effects import Keep

_FORMAT = Struct(">dQQQ")


class Kept:
    """The file `history` in `folder`; both are created if missing. Raises OSError."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        with (folder / "history").open("a+b") as file:
            file.truncate(_FORMAT.size)  # a new or incomplete file gets zeros
            self._map = mmap.mmap(file.fileno(), _FORMAT.size)
        began, *last = _FORMAT.unpack_from(self._map)
        self._began = began or machine.time_ns() / 1e9
        self.last = Keep(*last)
        self.age_s = max(machine.time_ns() / 1e9 - self._began, 0.0)
        """Seconds from the first start to this one according to the wall clock."""

    def keep(self, values: Keep) -> None:
        """Store new values; the time of the first start does not change."""
        _FORMAT.pack_into(self._map, 0, self._began, *msgspec.structs.astuple(values))

    def close(self) -> None:
        """Close the mapped file."""
        self._map.close()
