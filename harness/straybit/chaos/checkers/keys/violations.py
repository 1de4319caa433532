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
    """Operations on one key that contradict each other.

    `template` is their sentence. It refers to them by position, and to the members of `Phrases`.
    """

    log: KeyLog
    template: str
    operations: tuple[Operation, ...]

    @property
    def key(self) -> str:
        """The key on which the operations ran."""
        return self.log.key

    def phrases(self, zero: float) -> list[Phrases]:
        """Return the words for each operation, with times that count from `zero`."""
        decimals = _decimals_to_tell_apart({one.ended - zero for one in self.operations})
        return [Phrases(self.log, operation, zero, decimals) for operation in self.operations]

    def sentence(self, zero: float) -> str:
        """Return the sentence that describes the violation, without a full stop."""
        return self.template.format(*self.phrases(zero))


@dataclass(frozen=True)
class Phrases:
    """The phrases that describe one operation in the sentence of a violation."""

    log: KeyLog
    operation: Operation
    zero: float
    decimals: int

    @property
    def request(self) -> str:
        """What was asked for, such as `PUT of v7 if absent`."""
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
        """How the operation ended, such as `found v7`."""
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
        """When the operation ended, such as `at 1.5 s`."""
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
    """Return the violation that explains why a read, listing or condition was stale."""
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
    """Return a violation whose sentence lists operations in the order of their ends."""
    in_order = tuple(sorted(operations, key=attrgetter("completed")))
    *others, last = (f"{{{position}}}" for position in range(len(in_order)))
    listed = f"{', '.join(others)}, and {last}" if others else last
    return Violation(log, opening + listed, in_order)


def shortest(violations: Sequence[Violation]) -> Violation:
    """Return the first of the violations that have the fewest operations."""
    return min(violations, key=lambda one: (len(one.operations), one.operations[0].completed))
