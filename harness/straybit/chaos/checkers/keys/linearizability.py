"""Search for a sequential order of one key's operations that explains all their results.

Theory of operation.

The search goes through the beginnings and ends in time, and keeps every *world* that is still
possible: the key's value, the running operations that have taken effect, and the writes without
an answer that have. At an operation's end, each world is advanced in every way until that one has
taken effect (Lowe, "Testing for linearizability", 2017). If no world is left, no order exists.

Three rules keep the worlds few, and lose no order:

- A read, or a condition that failed, takes effect as soon as the value suits it.
- A write without an answer is *spare*: it can take effect at any later time, or never.
  So a world that has used only some of another's spare writes makes that other one needless.
- Values that nothing has found or expected are all the same. Of equal writes, only one is tried:
  the running one that ends first, and the spare one that began first.

Porcupine is the oracle for this module; see tests/oracle.
"""

from __future__ import annotations

import bisect
from collections import deque
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from typing import NamedTuple

from straybit.chaos.checkers.register import value_written
from straybit.chaos.history.operations import Get, Operation, PutIf, Status

MAX_STEPS = 100_000
MAX_STEPS_PER_OPERATION = 50
"""The steps that the search for one key may take per operation, on top of `MAX_STEPS`."""


class SearchLimitError(Exception):
    """Raised when the search for a linearizable order gives up without an answer."""


class _Special(Enum):
    ANY = auto()
    """A stand-in for the expected value of an unconditional write, which accepts any."""
    UNSEEN = auto()
    """A stand-in for any value that no operation has read or expected."""


_Value = str | _Special | None


class _Write(NamedTuple):
    expected: _Value
    value: _Value


class _Check(NamedTuple):
    """A constraint on a key's value, which a read or a failed conditional write has revealed.

    At that moment, the key had this `value`, or any other one if `is_equal` is false.
    """

    value: _Value
    is_equal: bool


class _World(NamedTuple):
    """One possible state of a key during the search for a linearizable order.

    `done` and `used` are bit sets of what has taken effect: `done` for the running operations, and
    `used` for the writes that got no answer.
    """

    value: _Value
    done: int
    used: int


def find_impasse(operations: Sequence[Operation]) -> Operation | None:
    """Return the first operation on a key that breaks linearizability, or None if none does.

    The operations are the writes and reads of one key. Raises SearchLimitError.
    """
    effects = _effects_of(operations)
    events = []
    for index in effects:
        operation = operations[index]
        events.append((operation.invoked, False, index))
        if operation.status is not Status.UNKNOWN:
            events.append((operation.completed, True, index))

    search = _Search(MAX_STEPS + MAX_STEPS_PER_OPERATION * len(operations))
    bits = {}
    for _, is_end, index in sorted(events):
        effect = effects[index]
        if isinstance(effect, _Write) and operations[index].status is Status.UNKNOWN:
            search.add_spare(effect)
        elif not is_end:
            bits[index] = search.begin(effect, ends=operations[index].completed)
        elif not search.end(bits.pop(index)):
            return operations[index]
    return None


def _effects_of(operations: Sequence[Operation]) -> dict[int, _Write | _Check]:
    """Return the effect of each operation on a key, for the linearizability search.

    An effect writes a value, or requires one. The result is keyed by the operation's index.
    Operations that cannot affect linearizability, such as failed reads, are left out.
    """
    seen = {None, *(operation.result for operation in operations)}
    seen.update(one.request.expected for one in operations if isinstance(one.request, PutIf))
    effects: dict[int, _Write | _Check] = {}
    for index, operation in enumerate(operations):
        request = operation.request
        expected = request.expected if isinstance(request, PutIf) else _Special.ANY
        if isinstance(request, Get):
            if operation.is_ok:
                effects[index] = _Check(operation.result, is_equal=True)
        elif operation.status is Status.UNMET:
            effects[index] = _Check(expected, is_equal=False)
        elif operation.status is not Status.REFUSED:
            value = value_written(operation)
            effects[index] = _Write(expected, value if value in seen else _Special.UNSEEN)
    return effects


class _Search:
    def __init__(self, max_steps: int) -> None:
        self._steps_left = max_steps
        self._worlds = [_World(None, 0, 0)]
        self._writes: list[tuple[int, int, _Write]] = []
        """The end time, bit mask and effect of each running write, in order."""
        self._checks: dict[int, _Check] = {}
        self._running = 0
        self._spares: dict[_Write, int] = {}
        self._spare_count = 0

    def add_spare(self, write: _Write) -> None:
        self._spares[write] = self._spares.get(write, 0) | 1 << self._spare_count
        self._spare_count += 1

    def begin(self, effect: _Write | _Check, *, ends: int) -> int:
        """Tell the search for a linearizable order that a read or write has begun.

        Return the bit that stands for that operation in the search's bit sets.
        """
        bit = _lowest_bit(~self._running)
        self._running |= bit
        if isinstance(effect, _Write):
            bisect.insort(self._writes, (ends, bit, effect))
        else:
            self._checks[bit] = effect
        return bit

    def end(self, bit: int) -> bool:
        """Process the end of an operation in the search for a linearizable order.

        The search drops each candidate state in which that operation has not taken effect.
        Return whether any valid order is still possible.
        """
        least_used: dict[tuple[_Value, int], list[int]] = {}
        queue = deque(self._worlds)
        while queue:
            value, done, used = queue.popleft()
            done |= self._checks_passed_by(value)
            rivals = least_used.setdefault((value, done), [])
            self._count_steps(1 + len(rivals))
            if any(rival & used == rival for rival in rivals):
                continue
            rivals[:] = [*(rival for rival in rivals if rival & used != used), used]
            if not done & bit:
                queue.extend(self._after_one_write(_World(value, done, used)))

        self._worlds = []
        for (value, done), alternatives in least_used.items():
            if done & bit:
                self._worlds += [_World(value, done ^ bit, used) for used in alternatives]
        self._running ^= bit
        self._writes = [running for running in self._writes if running[1] != bit]
        self._checks.pop(bit, None)
        return bool(self._worlds)

    def _checks_passed_by(self, value: _Value) -> int:
        passed = 0
        for bit, check in self._checks.items():
            if (check.value == value) is check.is_equal:
                passed |= bit
        return passed

    def _after_one_write(self, world: _World) -> Iterator[_World]:
        value, done, used = world
        self._count_steps(len(self._spares))
        tried = set()
        for _, bit, write in self._writes:
            if not done & bit and write not in tried and write.expected in (_Special.ANY, value):
                tried.add(write)
                yield _World(write.value, done | bit, used)
        for write, bits in self._spares.items():
            if bits & ~used and write.expected in (_Special.ANY, value):
                yield _World(write.value, done, used | _lowest_bit(bits & ~used))

    def _count_steps(self, count: int) -> None:
        self._steps_left -= count
        if self._steps_left < 0:
            raise SearchLimitError


def _lowest_bit(bits: int) -> int:
    return bits & -bits
