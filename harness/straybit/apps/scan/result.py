"""The result of a check: what was flipped and what happened, with everything that reports need."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain, islice

import msgspec

from straybit.apps.scan.judge import FlipEvidence, FlipResult
from straybit.engine.capture.candidates import Candidate, PlannedFlip, ValueKey
from straybit.engine.capture.unread import Unread
from straybit.quoting.gate import quote_command
from straybit.report.values import ChangedValue
from straybit_faults.receipt import Receipt
from straybit_faults.values import plausible_bits

MORE_TIME = "allow more with --straybit-time"
"""The advice at the end of every message about running out of time."""


class Repetition(msgspec.Struct, frozen=True, kw_only=True):
    """One flip and its effect.

    `change` has the value before and after the flip.
    `differences` describes how the stored data differs from baseline runs.
    `confirmed` is False for a finding that could not be reproduced.
    """

    planned: PlannedFlip
    ending: FlipResult
    evidence: FlipEvidence
    receipt: Receipt | None = None
    change: ChangedValue | None = None
    differences: tuple[str, ...] = ()
    confirmed: bool = True


class Skipped(msgspec.Struct, frozen=True):
    """A subject that was skipped, before or during the flips, and the reason."""

    subject: str
    why: str


class CheckResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a check.

    `targets` are the messages that could be flipped, also of subjects that were skipped later.
    `began` is on the monotonic clock, like the times of receipts.
    `unread` has the traffic whose values could not be read.
    `ignored` names what is not compared, because it differs between baseline runs.
    `left_nothing` has the subjects that leave nothing behind that can be compared.
    `command` has the arguments of `straybit check`; it is empty for tests.
    `options` are the pytest options that are needed to reproduce the result of a flip.
    """

    seed: int
    began: float = 0.0
    targets: tuple[Candidate, ...]
    repetitions: tuple[Repetition, ...]
    skipped: tuple[Skipped, ...] = ()
    not_reached: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()
    has_state: bool = False
    ignored: tuple[str, ...] = ()
    left_nothing: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    options: tuple[str, ...] = ()

    @property
    def has_delivered_flips(self) -> bool:
        """Whether any flip reached its receiver."""
        return any(repetition.evidence.delivered for repetition in self.repetitions)

    def values(self, max_bits: int) -> Counter[ValueKey]:
        """Return the values that can be flipped, and count up to `max_bits` plausible bits each."""
        bit_counts: Counter[ValueKey] = Counter()
        for target in self.targets:
            for value in target.all_values:
                key = (*target.row, value.name)
                bits = islice(plausible_bits(target.sent, value), max_bits - bit_counts[key])
                bit_counts[key] += len(list(bits))
        return +bit_counts  # unary plus drops the values with a count of zero

    def untried(self) -> list[ValueKey]:
        """Return the values in which no flip was delivered."""
        tried = {flip.planned.value_key for flip in self.repetitions if flip.evidence.delivered}
        return [key for key in self.values(1) if key not in tried]

    def unjudged(self) -> list[ValueKey]:
        """Return the values in which flips were delivered, but all were inconclusive."""
        by_value: dict[ValueKey, bool] = {}
        for flip in self.repetitions:
            if flip.evidence.delivered:
                key = flip.planned.value_key
                by_value[key] = by_value.get(key, True) and flip.evidence.is_inconclusive
        return [key for key, is_inconclusive in by_value.items() if is_inconclusive]

    def repeat_command(self, planned: PlannedFlip) -> str:
        """Return the command that repeats one flip."""
        if self.command:
            return quote_command(["straybit", "check", f"--repeat={planned.flip}", *self.command])
        options = ["--straybit-check", *self.options, f"--straybit-repeat={planned.flip}"]
        return quote_command(["pytest", planned.test, *options])


def merge(results: Sequence[CheckResult]) -> CheckResult:
    """Add up the results of several processes, at least one."""
    not_reached = chain.from_iterable(result.not_reached for result in results)
    ignored = chain.from_iterable(result.ignored for result in results)
    unread = chain.from_iterable(result.unread for result in results)
    return CheckResult(
        seed=results[0].seed,
        began=min(result.began for result in results),
        targets=tuple(chain.from_iterable(result.targets for result in results)),
        repetitions=tuple(chain.from_iterable(result.repetitions for result in results)),
        skipped=tuple(chain.from_iterable(result.skipped for result in results)),
        not_reached=tuple(sorted(set(not_reached))),
        unread=tuple(dict.fromkeys(unread)),
        has_state=any(result.has_state for result in results),
        ignored=tuple(dict.fromkeys(ignored)),
        left_nothing=tuple(chain.from_iterable(result.left_nothing for result in results)),
        options=results[0].options,
    )
