"""The writes of a storm's earlier rounds, which later faults must not harm either.

Reading all of them after each round would take quadratic time. So each round reads a sample, and
only the last one reads all. There may be a million, so it reads them in batches, and passes only
those that look wrong to its final check.
"""

from __future__ import annotations

import random
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import TypeVar

from straybit.chaos.history.operations import Operation
from straybit.chaos.history.packing import pack, unpack

T = TypeVar("T")

WRITES_PER_PART = 10_000
"""How many archived writes a storm's last round reads at a time.

Once that many look wrong, it stops to check those.
"""


class Archive:
    """An archive of the writes from a storm's earlier rounds, kept to check them again later.

    Nothing writes to their keys again. A sample of the archive has `sample_size` keys.
    """

    def __init__(self, sample_size: int) -> None:
        self._sample_size = sample_size
        self._unread: deque[bytes] = deque()
        self._examples: list[list[Operation]] = []

    @property
    def has_unread(self) -> bool:
        """Whether some writes of a storm's earlier rounds still await their final check."""
        return bool(self._unread)

    def add(self, writes: Sequence[Operation], dice: random.Random) -> None:
        """Archive the writes of a finished storm round, so that later rounds can check them again.

        For each key, `writes` must have every write that the key got.
        """
        by_key = defaultdict(list)
        for write in writes:
            by_key[write.key].append(write)
        if by_key:
            self._unread.append(pack(writes))
            self._examples += _spread(list(by_key.values()), self._sample_size, dice)

    def sample(self, dice: random.Random) -> list[Operation]:
        """Return the archived writes of a few random keys, spread evenly over a storm's rounds."""
        examples = _spread(self._examples, self._sample_size, dice)
        return [write for writes in examples for write in writes]

    def sweep(
        self, find_suspects: Callable[[Sequence[Operation]], Collection[str]]
    ) -> list[Operation]:
        """Check a storm's archived writes in batches, and return the writes that look wrong.

        `find_suspects` reads one batch back, and returns the keys that look wrong.
        """
        suspects: list[Operation] = []
        while self._unread and len(suspects) < WRITES_PER_PART:
            part: list[Operation] = []
            while self._unread and len(part) < WRITES_PER_PART:
                part += unpack(self._unread.popleft())
            suspects += writes_of(find_suspects(part), part)
        return suspects


def writes_of(keys: Collection[str], writes: Iterable[Operation]) -> list[Operation]:
    """Return those of the logged writes that went to one of the given keys."""
    return [write for write in writes if write.key in keys]


def _spread(items: Sequence[T], size: int, dice: random.Random) -> list[T]:
    """Return one random item from each of `size` equal parts of a list."""
    if len(items) <= size:
        return list(items)
    bounds = [len(items) * part // size for part in range(size + 1)]
    return [items[dice.randrange(*bounds[part : part + 2])] for part in range(size)]
