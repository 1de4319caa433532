"""The keys of the mixed workload, their values, and which of them are in use.

The next write of a key would hide the loss of the last one. So a key is *hot* for a few writes,
and then keeps its value for the audit. A *cold* key is written while there is no fault,
and once more during one, so that a node can miss its only overwrite or its delete.
"""

from __future__ import annotations

import itertools
import random
import threading
from collections import Counter
from collections.abc import Callable

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.values import make_hot_key, number_of_hot_key
from straybit.quoting import gate

HOT_KEYS = 3
COLD_KEYS = 8
MAX_WRITES = 20
"""The most writes that a hot key gets."""
MAX_HOT_S = 2.0
"""How long a key stays hot once it has a value, so that a slow store also leaves many."""
KEYS_PER_LISTING = 10
MAX_QUOTED_LENGTH = 40
MAX_MASKED_BYTES = 4096


class HotKey:
    """A hot key, which the workload overwrites several times, and the values that it has had.

    Each value is unique. So is the size of each padded value, which identifies it in a listing.
    """

    def __init__(self, run: int, number: int) -> None:
        self.number = number
        self.name = make_hot_key(run, number)
        self.may_be_deleted = number % 2 == 1
        """Whether the workload may delete this key.

        A delete that timed out would explain any loss, so only every second key gets those.
        """
        self.last_value: str | None = None
        """The name of the value that was last acknowledged or read."""
        self._numbers = itertools.count(1)
        self._sizes: dict[str, int] = {}
        self._names: dict[str | int, str] = {}

    def new_value(self, size: int = 0) -> tuple[str, bytes]:
        """Make a new value for a hot key, and return its label, such as `v7`, and its bytes.

        The value has about `size` bytes. With 0, it is a short text.
        """
        number = next(self._numbers)
        name = f"v{number}"
        self._sizes[name] = size + number if size else 0
        body = self.body_of(name)
        self._names[digest_of(body)] = self._names[len(body)] = name
        return name, body

    def body_of(self, name: str) -> bytes:
        """Return the bytes of the hot key's value that has a given label, such as `v7`."""
        text = self.name + name
        return text.encode() + payload(0, text, max(0, self._sizes[name] - len(text)))

    def has_value(self, name: str | None) -> bool:
        """Return whether a label such as `v7` names one of the values made for this hot key."""
        return name in self._sizes

    def name_of(self, body: bytes | None) -> str | None:
        """Return the label, such as `v7`, of bytes read from a key, or describe unknown bytes."""
        if body is None:
            return None
        digest = digest_of(body)
        if name := self._names.get(digest):
            return name
        text = body[:MAX_MASKED_BYTES].decode(errors="replace")
        beginning = ascii(gate.mask(text)[:MAX_QUOTED_LENGTH])
        if len(body) <= MAX_QUOTED_LENGTH:
            return beginning
        return f"{len(body):,} bytes with the digest {digest} ({beginning}...)"

    def name_of_size(self, size: int) -> str:
        """Identify a hot key's value by its size in a listing, and return its label, such as `v7`.

        If no value has that size, return the size as text.
        """
        return self._names.get(size, f"{size:,} bytes")


class KeyPool:
    """Chooses the key for each request of the mixed workload. Thread-safe."""

    def __init__(self, run: int, now: Callable[[], float]) -> None:
        self.all: list[HotKey] = []
        self.cold: list[HotKey] = []
        self.last_written: HotKey | None = None
        self._run = run
        self._now = now
        self._writes_left: dict[HotKey, int] = {}
        self._hot_since: dict[HotKey, float] = {}
        self._writers: Counter[HotKey] = Counter()
        self._lock = threading.RLock()

    def new_key(self) -> HotKey:
        """Return a new key for the mixed workload, which nobody has used."""
        with self._lock:
            self.all.append(HotKey(self._run, len(self.all)))
            return self.all[-1]

    def named(self, name: str) -> HotKey:
        """Return the hot key with this name."""
        return self.all[number_of_hot_key(name)]

    def for_write(self, dice: random.Random) -> HotKey:
        """Choose a hot key for a client to write, and count that write.

        Call `end_write` afterwards.
        """
        with self._lock:
            key = self._begin_write(self._any_hot(dice))
            self._writes_left[key] -= 1
            is_old = key.last_value and self._now() > self._hot_since[key] + MAX_HOT_S
            if is_old or not self._writes_left[key]:
                self.retire(key)
            return key

    def for_read(self, dice: random.Random) -> HotKey:
        """Choose a key for a client to read: a random hot key, or the last one written.

        Both are equally likely. The last one written is the likeliest to be stale.
        """
        with self._lock:
            hot = self._any_hot(dice)
        return dice.choice([hot, self.last_written or hot])

    def take_cold(self) -> HotKey | None:
        """Choose a key to overwrite or delete during a fault, or return None if none is left.

        It is a *cold* key: one that the workload wrote once before the fault, and then left alone.
        This is its last write. Call `end_write` afterwards.
        """
        with self._lock:
            return self._begin_write(self.cold.pop(0)) if self.cold else None

    def new_cold(self) -> HotKey:
        """Return a new key to write once and then leave alone until a fault is active.

        Such a key is called *cold*. Call `end_write` afterwards.
        """
        with self._lock:
            return self._begin_write(self.new_key())

    def _begin_write(self, key: HotKey) -> HotKey:
        self._writers[key] += 1
        return key

    def end_write(self, key: HotKey, *, is_cold: bool = False) -> None:
        """Record that a client's write to a key has ended, whether or not it succeeded."""
        with self._lock:
            self._writers -= Counter([key])
            if is_cold:
                self.cold.append(key)

    def names_in_use(self) -> set[str]:
        """Return the names of the store keys whose values the mixed workload may still change.

        These are being written now, or are reserved for a write during a fault.
        """
        with self._lock:
            return {key.name for key in (*self.cold, *self._writers)}

    def neighbours(self, key: HotKey) -> list[HotKey]:
        """Return the group of hot keys that a store lists together with a given one, by prefix.

        Their names differ only in the last character.
        """
        first = key.number - key.number % KEYS_PER_LISTING
        return self.all[first : first + KEYS_PER_LISTING]

    def retire(self, key: HotKey) -> None:
        """Stop choosing a hot key for new writes, so that it keeps its value for the checks."""
        with self._lock:
            self._writes_left.pop(key, None)
            self._hot_since.pop(key, None)

    def retire_hot(self) -> int:
        """Stop writing the current hot keys, and return how many keys have been created so far."""
        with self._lock:
            self._writes_left.clear()
            self._hot_since.clear()
            return len(self.all)

    def retire_all(self) -> None:
        """Stop writing all existing keys of the mixed workload, so that they keep their values."""
        with self._lock:
            self.cold.clear()
            self.retire_hot()

    def _any_hot(self, dice: random.Random) -> HotKey:
        while len(self._writes_left) < HOT_KEYS:
            key = self.new_key()
            self._writes_left[key] = dice.randint(2, MAX_WRITES)
            self._hot_since[key] = self._now()
        return dice.choice(list(self._writes_left))
