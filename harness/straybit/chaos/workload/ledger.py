"""The ledger of writes: the digests of the values that each key may have.

Theory of operation.
Every write has a start and, once it is acknowledged, an end; both are numbers from one counter.
An acknowledged value is ruled out only by a later write: one that started after this one ended,
and was acknowledged before the read started. If two writes overlapped, either may have won.
The value of a refused write is never valid.
An unanswered write may take effect now, later, or never.
The ledger stores digests, not bytes.
A payload depends only on seed, key, number and size, and can be regenerated.

This module does no I/O.
"""

from __future__ import annotations

import hashlib
import itertools
import threading
from collections.abc import Container
from enum import StrEnum

import msgspec

ReadResult = bytes | None | Exception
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
    """A value's size, its MD5 (to compare with an ETag) and its SHA-256 (to compare values)."""

    size: int
    md5: str
    sha256: str


class Write(msgspec.Struct, frozen=True):
    """A write that has started, or a delete if `value` is None.

    Pass it to `ack` or `refuse` once its result is known.
    """

    key: str
    value: ValueDigest | None
    began: int


class _AckedWrite(msgspec.Struct, frozen=True):
    write: Write
    ended: int


def payload(seed: int, key: str, size: int, number: int = 0) -> bytes:
    """Return `size` pseudo-random bytes, which are the same on every machine and version."""
    return hashlib.shake_128(f"{seed}/{key}/{number}".encode()).digest(size)


def digest(data: bytes) -> ValueDigest:
    """Return the size and the digests of `data`."""
    md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
    return ValueDigest(len(data), md5, hashlib.sha256(data).hexdigest())


def judge_value(value: object, possible: Container[object]) -> ReadVerdict:
    """Judge what a read returned by what its key may hold. None stands for a missing key."""
    if value in possible:
        return ReadVerdict.RIGHT
    return ReadVerdict.LOST if value is None else ReadVerdict.WRONG


class Ledger:
    """Records the writes of every key. Thread-safe. A key that was never written must be absent."""

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self._lock = threading.Lock()
        self._counter = itertools.count(1)
        self._pending: dict[str, set[Write]] = {}
        self._acked: dict[str, list[_AckedWrite]] = {}

    def payload(self, key: str, size: int, number: int = 0) -> bytes:
        """Return the payload of `key` for this ledger's seed."""
        return payload(self.seed, key, size, number)

    def begin(self, key: str, data: bytes | None) -> Write:
        """Record that a write of `data` starts; None means a delete."""
        value = None if data is None else digest(data)
        with self._lock:
            write = Write(key, value, began=next(self._counter))
            self._pending.setdefault(key, set()).add(write)
        return write

    def ack(self, write: Write) -> None:
        """Record that the write was acknowledged."""
        with self._lock:
            self._pending[write.key].remove(write)
            self._acked.setdefault(write.key, []).append(_AckedWrite(write, next(self._counter)))

    def refuse(self, write: Write) -> None:
        """Record that the write was certainly refused (a 4xx): its value is never valid.

        After any other failure, call neither this nor `ack`.
        """
        with self._lock:
            self._pending[write.key].remove(write)

    def mark(self) -> int:
        """Return the current count: pass it as `since` for a read during which others may write."""
        with self._lock:
            return next(self._counter)

    def expected(self, key: str, since: int | None = None) -> frozenset[ValueDigest | None]:
        """Return the values that a read may return; None stands for a missing object.

        `since` is the `mark` at which the read started. By default, it starts now.
        """
        with self._lock:
            acked = self._acked.get(key, [])
            before_read = [entry for entry in acked if since is None or entry.ended <= since]
            # The write that began last has replaced all writes that had ended by then.
            last_began = max((entry.write.began for entry in before_read), default=0)
            values = {entry.write.value for entry in acked if entry.ended >= last_began}
            values |= {write.value for write in self._pending.get(key, ())}
        if not before_read:
            values.add(None)
        return frozenset(values)

    def check(self, key: str, outcome: ReadResult, since: int | None = None) -> ReadVerdict:
        """Judge one read of `key`; for `since`, see `expected`."""
        if isinstance(outcome, Exception):
            return ReadVerdict.ERROR
        value = None if outcome is None else digest(outcome)
        return judge_value(value, self.expected(key, since))

    def keys(self) -> tuple[str, ...]:
        """Return every key for which a write has started, sorted by name."""
        with self._lock:
            return tuple(sorted(self._pending))

    def acknowledged(self) -> tuple[str, ...]:
        """Return the keys that must exist: a read that finds no object has lost a write."""
        return tuple(key for key in self.keys() if None not in self.expected(key))
