"""The bodies of objects, which can be regenerated from their names."""

from __future__ import annotations

import hashlib


def payload(seed: int, key: str, size: int, number: int = 0) -> bytes:
    """Return `size` pseudo-random bytes, which are the same on every machine and version."""
    return hashlib.shake_128(f"{seed}/{key}/{number}".encode()).digest(size)
