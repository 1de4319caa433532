"""The most recent gossip frames that a node received; a harness uses them to prove that a fault had an effect."""

from __future__ import annotations

from collections import deque
from typing import Any

from straybit_nodes.gossip.codec import Bad, ValidFrame

FRAMES_KEPT = 4096


class FrameRing:
    """Received frames, including refused ones; only the last `FRAMES_KEPT` are stored."""

    def __init__(self) -> None:
        self._frames: deque[dict[str, Any]] = deque(maxlen=FRAMES_KEPT)
        self._next = 0

    def add(self, frame: ValidFrame | Bad, now: float) -> None:
        """Add a frame; `now` is on the monotonic clock."""
        seen = {"seq": self._next, "t": now, "from": frame.sender, "kind": frame.kind, "crc": frame.crc}
        self._next += 1
        self._frames.append(seen)

    def since(self, number: int) -> dict[str, Any]:
        """Return `{"next", "frames"}`: the frames from sequence number `number` on."""
        return {"next": self._next, "frames": [frame for frame in self._frames if frame["seq"] >= number]}
