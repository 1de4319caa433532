"""Compare the values of one message between baseline runs, to find out how to aim at each.

- A value with the same bytes at the same position is flipped at a fixed bit.
- A value that moves, or is data that differs between runs, is flipped by its path.
- Any other value, such as a generated id, is left out.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from straybit.engine.capture.candidates import ENCRYPTED, MovingValue, data_in
from straybit.engine.capture.generated import is_generated
from straybit.engine.capture.logins import UNKNOWN
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.values import Leaf

_GroupKey = tuple[str, str]
"""The path and the name of values that belong together, such as the prices in a list."""


class MessageVersion:
    """A message in one run, and its values."""

    def __init__(self, message: CapturedMessage) -> None:
        self.message = message
        self.leaves = list(data_in(message))
        self.groups: dict[_GroupKey, list[Leaf]] = defaultdict(list)
        for leaf in self.leaves:
            self.groups[leaf.path, leaf.name].append(leaf)
        self._bytes: dict[tuple[int, int], bytes] = {}

    def contents(self, key: _GroupKey) -> list[str | bytes]:
        """Return the decoded values of a group, or their bytes if they have no text."""
        return [
            self._bytes_of(leaf) if leaf.unread or not leaf.text else leaf.text
            for leaf in self.groups.get(key, ())
        ]

    def position(self, leaf: Leaf) -> tuple[str, int, bytes]:
        """Return what must not change if a fixed bit is to have the same effect in each run."""
        field = self.message.field(leaf.field)
        field_start = 0 if field is None else field.at
        return leaf.field, leaf.at - field_start, self._bytes_of(leaf)

    def _bytes_of(self, leaf: Leaf) -> bytes:
        span = (leaf.at, leaf.at + leaf.length)  # all values in compressed data share one
        if span not in self._bytes:
            self._bytes[span] = self.message.data[slice(*span)]
        return self._bytes[span]


class SortedValues(NamedTuple):
    """The values of a message, by how they are flipped. `left_out` has names."""

    fixed: list[Leaf]
    moving: list[MovingValue]
    left_out: set[str]


def read_versions(messages: Sequence[CapturedMessage]) -> list[MessageVersion]:
    """Read the message of each run. Those that equal the last one are read only once."""
    last = messages[-1]
    latest = MessageVersion(last)
    return [
        latest if message.data == last.data else MessageVersion(message) for message in messages
    ]


def sort_values(versions: Sequence[MessageVersion], earlier: Mapping[str, int]) -> SortedValues:
    """Sort the values of the last version. For `earlier`, see `Candidate`."""
    latest = versions[-1]
    if all(version is latest for version in versions):
        return SortedValues(latest.leaves, [], set())
    varying = {key for key in latest.groups if _differs(versions, key)}

    result = SortedValues([], [], set())
    seen_in_group: Counter[_GroupKey] = Counter()
    seen_on_path: Counter[str] = Counter()
    for leaf in latest.leaves:
        key = (leaf.path, leaf.name)
        counterparts = _counterparts(versions, key, seen_in_group[key])
        varies = key in varying and leaf.name != ENCRYPTED  # which is flipped nevertheless
        can_aim = leaf.path in earlier and _has_stable_path(latest.message, leaf)
        if not varies and not (can_aim and _moves(versions, counterparts)):
            result.fixed.append(leaf)
        elif can_aim and counterparts and not (varies and is_generated(counterparts)):
            occurrence = earlier[leaf.path] + seen_on_path[leaf.path]
            result.moving.append(MovingValue(leaf, occurrence, varies))
        else:
            result.left_out.add(leaf.name)
        seen_in_group[key] += 1
        seen_on_path[leaf.path] += 1
    result.left_out.difference_update(value.leaf.name for value in result.moving)
    return result


def _differs(versions: Sequence[MessageVersion], key: _GroupKey) -> bool:
    *earlier, latest = (version.contents(key) for version in versions)
    return any(contents != latest for contents in earlier)


def _counterparts(versions: Sequence[MessageVersion], key: _GroupKey, index: int) -> list[Leaf]:
    """Return a value of a group as it was in each run; nothing if a run did not have it."""
    groups = [version.groups.get(key, []) for version in versions]
    if any(index >= len(group) for group in groups):
        return []
    return [group[index] for group in groups]


def _moves(versions: Sequence[MessageVersion], counterparts: Sequence[Leaf]) -> bool:
    return len(set(map(MessageVersion.position, versions, counterparts))) > 1


def _has_stable_path(message: CapturedMessage, leaf: Leaf) -> bool:
    """Return whether the proxy can find a value again. An unknown protocol has no structure."""
    return message.wire != UNKNOWN and leaf.name != ENCRYPTED and not leaf.unread
