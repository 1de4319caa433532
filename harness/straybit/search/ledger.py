"""The ledger of a whole run: `Register` for programs that ask for each verdict as they go.

Scenarios have one as `run.ledger`. It stores digests, not bytes, and does no I/O.
"""

from __future__ import annotations

import hashlib
import itertools
import math
import threading

import msgspec

from straybit.chaos.checkers.register import ReadVerdict, Register, Version
from straybit.chaos.workload.payloads import payload

ReadResult = bytes | None | Exception
"""The result of a read: a body, None if there is no object, or an error."""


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


def digest(data: bytes) -> ValueDigest:
    """Return the size and the digests of `data`."""
    md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
    return ValueDigest(len(data), md5, hashlib.sha256(data).hexdigest())


class Ledger:
    """Records the writes of every key. Thread-safe. A key that was never written must be absent."""

    def __init__(self, seed: int = 0) -> None:
        self.seed = seed
        self._lock = threading.Lock()
        self._counter = itertools.count(1)
        self._pending: dict[str, set[Write]] = {}
        self._acked: dict[str, list[tuple[Write, int]]] = {}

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
            self._acked.setdefault(write.key, []).append((write, next(self._counter)))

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
            writes: list[tuple[Write, float]] = [*self._acked.get(key, ())]
            writes += [(write, math.inf) for write in self._pending.get(key, ())]
            began = next(self._counter) if since is None else since
        register = Register(Version(write.value, write.began, ended) for write, ended in writes)
        values = {None, *(write.value for write, _ in writes)}
        return frozenset(
            value for value in values if register.judge(value, began=began) is ReadVerdict.RIGHT
        )

    def check(self, key: str, outcome: ReadResult, since: int | None = None) -> ReadVerdict:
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
            return tuple(sorted(self._pending))

    def acknowledged(self) -> tuple[str, ...]:
        """Return the keys that must exist: a read that finds no object has lost a write."""
        return tuple(key for key in self.keys() if None not in self.expected(key))
