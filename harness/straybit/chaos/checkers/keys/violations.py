"""The few operations that prove a violation, and the sentence that describes it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from operator import attrgetter

from straybit.chaos.checkers.keys.logs import KeyLog
from straybit.chaos.checkers.register import may_have_effect, value_written
from straybit.chaos.history.operations import Delete, Get, List, Operation, Put, PutIf, Status

MAX_DECIMALS = 4


@dataclass(frozen=True)
class Violation:
    """Evidence that a store was inconsistent: a few contradictory reads and writes of one key.

    `template` is the format string that describes them.
    It refers to each operation by its position, and to the attributes of its `Phrases`.
    """

    log: KeyLog
    template: str
    operations: tuple[Operation, ...]

    @property
    def key(self) -> str:
        """The key on which the contradictory operations ran."""
        return self.log.key

    def phrases(self, zero: float) -> list[Phrases]:
        """Return phrases for each of the contradictory operations, with times from `zero`."""
        decimals = _decimals_to_tell_apart({one.ended - zero for one in self.operations})
        return [Phrases(self.log, operation, zero, decimals) for operation in self.operations]

    def sentence(self, zero: float) -> str:
        """Describe how the operations on a key contradict each other, without a full stop."""
        return self.template.format(*self.phrases(zero))


@dataclass(frozen=True)
class Phrases:
    """Pieces of text that describe one read or write of a key, for use in failure messages."""

    log: KeyLog
    operation: Operation
    zero: float
    decimals: int

    @property
    def request(self) -> str:
        """A phrase for what a client asked the store to do, such as `PUT of v7 if absent`."""
        match self.operation.request:
            case Put(value=value, how=how):
                return f"{how or 'PUT'} of {value}"
            case PutIf(value=value, expected=None):
                return f"PUT of {value} if absent"
            case PutIf(value=value, expected=expected):
                return f"PUT of {value} if it matches {expected}"
            case request:
                return type(request).__name__.upper()

    @property
    def result(self) -> str:
        """A phrase for how a request to the store ended, such as `found v7`."""
        if isinstance(self.operation.request, Get | List):
            return f"found {self.log.value_seen(self.operation) or 'nothing'}"
        return {
            Status.OK: "succeeded",
            Status.REFUSED: "was refused",
            Status.UNMET: "failed its condition",
            Status.UNKNOWN: "had an unknown result",
        }[self.operation.status]

    @property
    def at(self) -> str:
        """A phrase for when a request to the store ended, such as `at 1.5 s`."""
        seconds = round(self.operation.ended - self.zero, self.decimals)
        time = f"{abs(seconds):.{self.decimals}f} s"
        return f"at {time}" if seconds >= 0 else f"{time} before the trial"

    def __str__(self) -> str:
        return f"{self.request} through {self.operation.node} {self.at} {self.result}"


def _decimals_to_tell_apart(times: set[float]) -> int:
    for decimals in range(1, MAX_DECIMALS):
        if len({round(time, decimals) for time in times}) == len(times):
            return decimals
    return MAX_DECIMALS


def explain_read(log: KeyLog, read: Operation) -> Violation:
    """Return the few operations on a key which prove that a read of it got a wrong value.

    The read may also be a listing of keys or a conditional write.
    """
    value = log.value_seen(read)
    earlier = [write for write in log.writes if write.invoked < read.completed]
    attempts = [write for write in earlier if value_written(write) == value]
    if not log.was_written(read):
        if attempts:
            return Violation(log, "{0}, although {1}", (read, attempts[-1]))
        return Violation(log, "{0}, which nobody had written", (read,))

    acknowledged = [write for write in earlier if write.is_ok and write.completed < read.invoked]
    newer = max(acknowledged, key=attrgetter("invoked"))
    template = "{0}, although the {1.request} was acknowledged {1.at}"
    if value is None:
        return Violation(log, template + ", and nothing deleted it", (read, newer))
    source = next(filter(may_have_effect, attempts))
    return Violation(log, template + ", after the {2.request}", (read, newer, source))


def is_about_delete(stale: Violation) -> bool:
    """Return whether the write that a stale read has missed is a delete."""
    return isinstance(stale.operations[1].request, Delete)


def explain_in_order(log: KeyLog, opening: str, operations: Iterable[Operation]) -> Violation:
    """Return a `Violation` that lists contradictory operations in the order in which they ended."""
    in_order = tuple(sorted(operations, key=attrgetter("completed")))
    *others, last = (f"{{{position}}}" for position in range(len(in_order)))
    listed = f"{', '.join(others)}, and {last}" if others else last
    return Violation(log, opening + listed, in_order)


def shortest(violations: Sequence[Violation]) -> Violation:
    """Return the simplest example of a consistency violation: fewest operations, then earliest."""
    return min(violations, key=lambda one: (len(one.operations), one.operations[0].completed))
