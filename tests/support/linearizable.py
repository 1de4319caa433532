"""A small linearizability checker for the history of one key,
after Wing and Gong (1993) and Lowe (2017).

A history is linearizable if every operation can be assigned an instant between its beginning
and its end,
such that each read returns the value of the preceding write.
An operation that was never answered may take effect at any time after its beginning, or never.
Written values must be unique; None is absence, which any delete may have caused.
"""

from __future__ import annotations

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field


@dataclass(eq=False)
class Operation:
    """A read that returned `value`, or a write of it.

    `ended` is infinite if the operation was never answered.
    """

    key: str
    reads: bool
    value: object
    began: float
    ended: float = math.inf


@dataclass
class History:
    """The operations of several clients,
    timed by a clock that never returns the same time twice.
    """

    operations: list[Operation] = field(default_factory=list)
    _ticks: itertools.count = field(default_factory=itertools.count)

    def begin(self, key: str, value: object = None, *, reads: bool = False) -> Operation:
        """Begin an operation; a read only counts once `end` is called for it."""
        operation = Operation(key, reads, value, next(self._ticks))
        self.operations.append(operation)
        return operation

    def end(self, operation: Operation, value: object = None) -> None:
        """Record that the operation was answered; `value` is the result of a read."""
        if operation.reads:
            operation.value = value
        operation.ended = next(self._ticks)

    def violations(self) -> list[Operation]:
        """Return, for each key that is not linearizable,
        the first operation that no order can explain.
        """
        keys = defaultdict(list)
        for operation in self.operations:
            keys[operation.key].append(operation)
        return [
            wrong for operations in keys.values() if (wrong := unexplained(operations)) is not None
        ]


def unexplained(operations: list[Operation]) -> Operation | None:
    """Return the first operation of one key after which no consistent order remains,
    or None if there is none.
    """
    seen = {
        operation.value
        for operation in operations
        if operation.reads and operation.ended < math.inf
    }
    relevant = [o for o in operations if o.ended < math.inf or (not o.reads and o.value in seen)]
    events = sorted(
        [(o.began, True, o) for o in relevant] + [(o.ended, False, o) for o in relevant],
        key=lambda e: e[0],
    )
    open_: set[Operation] = set()
    states: set[tuple[object, frozenset[Operation]]] = {(None, frozenset())}
    for at, begins, operation in events:
        if begins:
            open_.add(operation)
        elif at < math.inf:
            states = _after(states, operation, open_)
            open_.discard(operation)
            if not states:
                return operation
    return None


def _after(
    states: set[tuple[object, frozenset[Operation]]], ending: Operation, open_: set[Operation]
) -> set[tuple[object, frozenset[Operation]]]:
    """Return the states in which `ending` has taken effect:
    the key's value and the open operations applied so far.
    """
    found, known, left = set(), set(states), list(states)
    while left:
        value, done = left.pop()
        if ending in done:
            found.add((value, done - {ending}))
            continue
        for each in _next(value, open_ - done):
            state = (each.value, done | {each})
            if state not in known:
                known.add(state)
                left.append(state)
    return _fewest(found)


def _next(value: object, operations: set[Operation]) -> Iterator[Operation]:
    """Yield the operations that may take effect now;
    unanswered writes of the same value are interchangeable.
    """
    spare = {
        o.value: o
        for o in sorted(operations, key=lambda o: -o.began)
        if o.ended == math.inf and o.value != value
    }
    yield from spare.values()
    yield from (o for o in operations if o.ended < math.inf and (not o.reads or o.value == value))


def _fewest(
    states: set[tuple[object, frozenset[Operation]]],
) -> set[tuple[object, frozenset[Operation]]]:
    """Drop the states that differ from another one only in having used more unanswered writes."""
    groups = defaultdict(list)
    for value, done in sorted(states, key=lambda state: len(state[1])):
        spent = frozenset(o for o in done if o.ended == math.inf)
        group = groups[value, done - spent]
        if not any(less <= spent for less in group):
            group.append(spent)
    return {(value, done | spent) for (value, done), group in groups.items() for spent in group}
