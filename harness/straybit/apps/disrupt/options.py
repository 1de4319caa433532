"""The options of a run of `straybit disrupt`, and the command lines that repeat it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from straybit.apps.application.options import SubjectOptions
from straybit.apps.disrupt.results import Shard
from straybit.quoting import gate

BUDGET_S = 5.0
MIN_PATIENCE_S = 15.0
PATIENCE_FACTOR = 3
"""Missing work and recovery get this many times the budget, and at least `MIN_PATIENCE_S`."""


@dataclass(frozen=True, kw_only=True)
class DisruptOptions(SubjectOptions):
    """The options that decide which faults are applied, and how they are judged."""

    budget_s: float = BUDGET_S
    wait_s: float | None = None
    time_s: float | None = None
    only: Sequence[str] = ()
    repeat: Sequence[str] = ()
    control: bool = False
    tries_all: bool = False
    resends: bool = True
    shard: Shard | None = None

    @property
    def patience_s(self) -> float:
        """How long after a fault work is lost, or the application stuck."""
        if self.wait_s is not None:
            return max(self.wait_s, self.budget_s)
        return max(MIN_PATIENCE_S, PATIENCE_FACTOR * self.budget_s)

    def command_line(self) -> str:
        """Return the command for a run with these options, with secrets masked."""
        return gate.quote_command(["straybit", "disrupt", *self._words(), "--", *self.test])

    def command_for(self, disruption_id: str) -> str:
        """Return the command that repeats one disruption."""
        return replace(
            self, repeat=[disruption_id], only=(), tries_all=False, shard=None
        ).command_line()

    def _words(self) -> Iterator[str]:
        for disruption_id in self.repeat:
            yield from ("--repeat", disruption_id)
        if self.budget_s != BUDGET_S:
            yield from ("--budget", f"{self.budget_s:g}s")
        if self.wait_s is not None:
            yield from ("--wait", f"{self.wait_s:g}s")
        if self.seed:
            yield from ("--seed", str(self.seed))
        if self.control:
            yield "--control"
        if self.tries_all:
            yield "--all"
        if not self.resends:
            yield "--no-resend"
        if self.shard is not None:
            yield from ("--shard", f"{self.shard.number}/{self.shard.total}")
        for text in self.only:
            yield from ("--only", text)
        yield from self.subject_words()
