"""The values that a read of one key may return. Every checker of data uses this model.

Every write has a start and, once it is acknowledged, an end; both are numbers from one counter.
An acknowledged value is ruled out only by a later write: one that started after this one ended,
and was acknowledged before the read started. If two writes overlapped, either may have won.
The value of a refused write is never valid.
An unanswered write may take effect now, later, or never.
"""

from __future__ import annotations

import bisect
import itertools
import math
from collections import defaultdict
from collections.abc import Hashable, Iterable
from enum import StrEnum
from operator import attrgetter

import msgspec

from straybit.chaos.history.operations import Operation, Put, PutIf, Status


class ReadVerdict(StrEnum):
    """The verdict on the value that one read of a key returned, such as right or lost."""

    RIGHT = "right"
    WRONG = "wrong"
    """The value was never acknowledged, and cannot come from an unanswered write."""
    LOST = "lost"
    """The read found no value, although a write was acknowledged."""
    ERROR = "error"


class Version(msgspec.Struct, frozen=True):
    """A value that a key may have had, with the start and end of the write that stored it.

    The value is None for a delete.
    Writes that the store refused are not represented.
    """

    value: Hashable
    began: float
    acknowledged: float = math.inf


_UNWRITTEN = Version(None, began=0, acknowledged=0)


def may_have_effect(write: Operation) -> bool:
    """Return whether a write was acknowledged, or has an unknown result."""
    return write.status in (Status.OK, Status.UNKNOWN)


def value_written(write: Operation) -> str | None:
    """Return the value that a write stores in its key, or None if it is a delete."""
    return write.request.value if isinstance(write.request, Put | PutIf) else None


class Register:
    """A model of which values a read of one key may return, given the writes to that key.

    The key does not exist before its first write.
    """

    def __init__(self, versions: Iterable[Version]) -> None:
        in_order = sorted([_UNWRITTEN, *versions], key=attrgetter("acknowledged"))
        self._ends = [version.acknowledged for version in in_order]
        self._last_starts = list(itertools.accumulate((one.began for one in in_order), max))
        self._by_value: dict[Hashable, list[Version]] = defaultdict(list)
        for version in in_order:
            self._by_value[version.value].append(version)

    @classmethod
    def of(cls, writes: Iterable[Operation]) -> Register:
        """Build the model of one key's allowed values from its logged writes and deletes."""
        versions = []
        for write in writes:
            if may_have_effect(write):
                acknowledged = write.completed if write.is_ok else math.inf
                versions.append(Version(value_written(write), write.invoked, acknowledged))
        return cls(versions)

    def judge(self, value: Hashable, *, began: float, ended: float = math.inf) -> ReadVerdict:
        """Judge a value that a read of one key returned as right, wrong or lost.

        `began` and `ended` are the times of the read.
        With `began=0`, an outdated value counts as right, too.
        """
        # The write that began last has replaced all writes that had ended by then.
        replaced_before = self._last_starts[bisect.bisect_right(self._ends, began) - 1]
        for version in reversed(self._by_value.get(value, ())):
            if version.acknowledged >= replaced_before and version.began < ended:
                return ReadVerdict.RIGHT
        return ReadVerdict.LOST if value is None else ReadVerdict.WRONG
