"""The ledger of writes: the digests of the values that each key may have. Pure except for a lock.

Theory of operation.
Every write has a start and, once it is acknowledged, an end; both are numbers from one counter.
The value of an acknowledged write is ruled out only
if another acknowledged write started after its end
(and ended before the read started): if two writes overlapped, either may have won.
The value of a refused write is never valid.
An unanswered write may take effect now, later, or never.
The ledger stores digests, not bytes.
A payload depends only on seed, key, number and size, and can be made again.
"""

from __future__ import annotations

import hashlib
import itertools
import threading
from enum import StrEnum

import msgspec

Outcome = bytes | None | Exception
"""The result of a read: a body, None if there is no object, or an error."""


class ReadVerdict(StrEnum):
    """The ledger's verdict on one read."""

    RIGHT = "right"
    WRONG = "wrong"
    """A value that was never acknowledged and cannot come from an unanswered write."""
    LOST = "lost"
    """There is no object, though a write was acknowledged."""
    ERROR = "error"


class ValueDigest(msgspec.Struct, frozen=True):
    """A value's size, its MD5 (to compare with an ETag) and its SHA-256 (which decides)."""

    size: int
    md5: str
    sha256: str


class Write(msgspec.Struct, frozen=True):
    """A write that has started, or a delete if `value` is None.

    Pass it to `ack` or `refuse` once that is certain.
    """

    key: str
    value: ValueDigest | None
    began: int


class _Settled(msgspec.Struct, frozen=True):
    write: Write
    ended: int


def payload(seed: int, key: str, size: int, number: int = 0) -> bytes:
    """Return `size` bytes that depend only on seed, key and number (SHAKE-128),
    on every machine and version.
    """
    return hashlib.shake_128(f"{seed}/{key}/{number}".encode()).digest(size)


def digest(data: bytes) -> ValueDigest:
    """Return the size and the digests of `data`."""
    md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
    return ValueDigest(len(data), md5, hashlib.sha256(data).hexdigest())


class Ledger:
    """Records the writes of every key. Thread-safe. A key that was never written must be absent."""

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self._lock = threading.Lock()
        self._clock = itertools.count(1)
        self._open: dict[str, set[Write]] = {}
        self._acked: dict[str, list[_Settled]] = {}

    def payload(self, key: str, size: int, number: int = 0) -> bytes:
        """Return the payload of `key` for this ledger's seed."""
        return payload(self.seed, key, size, number)

    def begin(self, key: str, data: bytes | None) -> Write:
        """Record that a write of `data` starts; None means a delete."""
        value = None if data is None else digest(data)
        with self._lock:
            write = Write(key, value, began=next(self._clock))
            self._open.setdefault(key, set()).add(write)
        return write

    def ack(self, write: Write) -> None:
        """Record that the write was acknowledged."""
        with self._lock:
            self._open[write.key].remove(write)
            self._acked.setdefault(write.key, []).append(_Settled(write, next(self._clock)))

    def refuse(self, write: Write) -> None:
        """Record that the write was certainly refused (a 4xx): its value is never valid.

        Leave other failures open.
        """
        with self._lock:
            self._open[write.key].remove(write)

    def mark(self) -> int:
        """Return the current count: pass it as `since` for a read during which others may write."""
        with self._lock:
            return next(self._clock)

    def expected(self, key: str, since: int | None = None) -> frozenset[ValueDigest | None]:
        """Return the valid values (None:
        no object) for a read that started at `since`, by default for one made now.
        """
        with self._lock:
            acked = self._acked.get(key, [])
            settled = [b for b in acked if since is None or b.ended <= since]
            latest = max((b.write.began for b in settled), default=0)
            values = {a.write.value for a in acked if a.ended >= latest}
            values |= {write.value for write in self._open.get(key, ())}
        return frozenset(values if latest else values | {None})

    def check(self, key: str, outcome: Outcome, since: int | None = None) -> ReadVerdict:
        """Judge one read of `key`; for `since`, see `expected`."""
        if isinstance(outcome, Exception):
            return ReadVerdict.ERROR
        value = None if outcome is None else digest(outcome)
        if value in self.expected(key, since):
            return ReadVerdict.RIGHT
        return ReadVerdict.LOST if value is None else ReadVerdict.WRONG

    def keys(self) -> tuple[str, ...]:
        """Return every key for which a write has started, sorted by name."""
        with self._lock:
            return tuple(sorted(self._open))

    def acknowledged(self) -> tuple[str, ...]:
        """Return the keys that must exist: a read that finds no object has lost a write."""
        return tuple(key for key in self.keys() if None not in self.expected(key))
