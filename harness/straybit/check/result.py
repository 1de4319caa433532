"""The result of a check: what was flipped and what happened, with everything that reports need."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Sequence
from itertools import islice

import msgspec

from straybit.capture.candidates import Candidate, PlannedFlip, ValueKey
from straybit.check.judge import FlipEvidence, FlipResult
from straybit.report.values import ChangedValue
from straybit_faults.receipt import Receipt
from straybit_faults.values import plausible_bits

MORE_TIME = "allow more with --straybit-time"
"""The end of every message about something for which there was no time."""


class Repetition(msgspec.Struct, frozen=True, kw_only=True):
    """One flip and its effect.

    `change` is what it did to a value;
    `differences` is what the subject left behind, unlike in unharmed runs.
    `confirmed` is False for a finding that the same flip did not produce again, or could not.
    """

    shot: PlannedFlip
    ending: FlipResult
    evidence: FlipEvidence
    receipt: Receipt | None = None
    change: ChangedValue | None = None
    differences: tuple[str, ...] = ()
    confirmed: bool = True


class Skipped(msgspec.Struct, frozen=True):
    """A subject that is not repeated, or no longer, and why."""

    subject: str
    why: str


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a check.

    `began` is on the monotonic clock, like the times of receipts.
    `ignored` names what is not compared, because it differs between unharmed runs.
    `left_nothing` has the subjects that leave nothing behind that can be compared.
    `command` has the arguments of `straybit check`; it is empty for tests.
    `options` are the pytest options without which a repeated flip may end differently.
    """

    seed: int
    began: float = 0.0
    targets: tuple[Candidate, ...]
    repetitions: tuple[Repetition, ...]
    skipped: tuple[Skipped, ...] = ()
    not_reached: tuple[str, ...] = ()
    has_state: bool = False
    ignored: tuple[str, ...] = ()
    left_nothing: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    options: tuple[str, ...] = ()

    def values(self, most: int) -> Counter[ValueKey]:
        """Return the values that can be flipped, each with its number of plausible bits,
        up to `most`.
        """
        bits: Counter[ValueKey] = Counter()
        for target in self.targets:
            for value in target.values:
                key = (*target.row, value.name)
                bits[key] += sum(
                    1 for _ in islice(plausible_bits(target.sent, value), most - bits[key])
                )
        return +bits

    def untried(self) -> list[ValueKey]:
        """Return the values in which no flip was delivered."""
        tried = {one.shot.value_key for one in self.repetitions if one.evidence.delivered}
        return [key for key in self.values(1) if key not in tried]

    def repeat_command(self, shot: PlannedFlip) -> str:
        """Return the command that repeats one flip."""
        if self.command:
            return shlex.join(["straybit", "check", f"--repeat={shot.flip}", *self.command])
        return shlex.join(
            [
                "pytest",
                shot.test,
                "--straybit-check",
                *self.options,
                f"--straybit-repeat={shot.flip}",
            ]
        )


def merge(results: Sequence[Result]) -> Result:
    """Add up the results of several processes, at least one."""
    return Result(
        seed=results[0].seed,
        began=min(result.began for result in results),
        targets=tuple(target for result in results for target in result.targets),
        repetitions=tuple(one for result in results for one in result.repetitions),
        skipped=tuple(skipped for result in results for skipped in result.skipped),
        not_reached=tuple(sorted({kind for result in results for kind in result.not_reached})),
        has_state=any(result.has_state for result in results),
        ignored=tuple(dict.fromkeys(text for result in results for text in result.ignored)),
        left_nothing=tuple(subject for result in results for subject in result.left_nothing),
    )
