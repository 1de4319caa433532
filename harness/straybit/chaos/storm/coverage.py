"""What a storm has covered, and whether that is enough for a verdict. This module does no I/O."""

from __future__ import annotations

import statistics
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.chaos.durations import format_duration
from straybit.journal.storms import RoundRecovery, RoundVerdict, StormRecord, StormRound


@dataclass
class KindCoverage:
    """A storm's statistics for one kind of fault.

    `recoveries` come from the rounds in which a fault of that kind was the last to end.
    """

    applied: int = 0
    with_receipt: int = 0
    longest_s: float = 0.0
    recoveries: list[RoundRecovery] = field(default_factory=list)

    @property
    def median_s(self) -> float | None:
        """The median time that the system took to recover from this kind of fault in a storm.

        Each recovery counts with the upper bound of its measured time.
        """
        times = [recovery.at_most_s for recovery in self.recoveries]
        return statistics.median(times) if times else None

    @property
    def slowest_s(self) -> float | None:
        """The longest time that the system took to recover from this kind of fault in a storm.

        Each recovery counts with the upper bound of its measured time.
        """
        return max((recovery.at_most_s for recovery in self.recoveries), default=None)

    def __str__(self) -> str:
        text = (
            f"{self.with_receipt} of {self.applied} took effect, "
            f"for up to {format_duration(self.longest_s)}"
        )
        if self.median_s is None or self.slowest_s is None:
            return f"{text}; no recovery was timed"
        return (
            f"{text}; median recovery {format_duration(self.median_s)}, "
            f"slowest {format_duration(self.slowest_s)}"
        )


def coverage_by_kind(storm: StormRecord) -> dict[str, KindCoverage]:
    """Return a storm's statistics for each kind of fault, even those that it never applied."""
    by_kind = defaultdict(KindCoverage, {kind: KindCoverage() for kind in storm.kinds})
    for round_ in storm.rounds:
        for fault in round_.faults:
            coverage = by_kind[fault.kind]
            coverage.applied += 1
            coverage.with_receipt += fault.has_receipt
            coverage.longest_s = max(coverage.longest_s, fault.took_s)
        if round_.recovery and round_.verdict is not RoundVerdict.UNPROVEN:
            by_kind[round_.recovery.kind].recoveries.append(round_.recovery)
    return dict(by_kind)


def unproven_rounds(storm: StormRecord) -> dict[int, str]:
    """Return, by round number, why each of a storm's unproven rounds has no verdict."""
    return {one.number: one.reason for one in storm.rounds if one.verdict is RoundVerdict.UNPROVEN}


def untimed_rounds(storm: StormRecord) -> dict[int, str]:
    """Return, by round number, why a storm's passed rounds have no measured recovery time."""
    passed = (one for one in storm.rounds if one.verdict is RoundVerdict.PASSED)
    return {one.number: one.why_untimed for one in passed if one.why_untimed}


def telling_rounds(storm: StormRecord) -> list[int]:
    """Return the numbers of the storm rounds that decide whether the whole storm has a verdict.

    Only rounds with faults count. Those that only kill nodes and restart them at once
    would outnumber the others, so they count only if there are no others.
    """
    with_faults = [round_ for round_ in storm.rounds if round_.kinds]
    long = [round_ for round_ in with_faults if not round_.is_quick]
    return [round_.number for round_ in long or with_faults]


def describe_majority(storm: StormRecord, reasons: Mapping[int, str], predicate: str) -> str:
    """Return a sentence if most of a storm's rounds share a problem, such as having no verdict.

    Otherwise, return an empty string.
    `reasons` explains the problem of each affected round, by its number.
    Only rounds with faults count.
    """
    numbers = telling_rounds(storm)
    affected = [number for number in numbers if number in reasons]
    if 2 * len(affected) <= len(numbers):
        return ""
    is_all = len(numbers) == sum(bool(round_.kinds) for round_ in storm.rounds)
    faults = "faults" if is_all else "long faults"
    return (
        f"{len(affected)} of {len(numbers)} rounds with {faults} {predicate}. "
        f"In round {affected[0]}: {reasons[affected[0]]}"
    )


def describe_storm(storm: StormRecord) -> Iterator[str]:
    """Yield the lines of a storm's summary: its rounds, its faults, and what it left out."""
    yield _describe_rounds(storm)
    if effort := describe_effort(storm):
        yield effort
    by_kind = coverage_by_kind(storm)
    for kind, coverage in by_kind.items():
        if coverage.applied:
            yield f"{kind}: {coverage}"
    if unreached := [kind for kind, coverage in by_kind.items() if not coverage.applied]:
        yield f"it ended before trying {', '.join(unreached)}; try --straybit-storm=10m"
    for subject, reason in storm.left_out.items():
        yield f"{subject}: left out: {reason}"
    for number, reason in unproven_rounds(storm).items():
        yield f"round {number} proves nothing: {reason.splitlines()[0]}"
    if untimed := list(untimed_rounds(storm)):
        yield f"no recovery was timed in {_name_rounds(untimed)}: no probe noticed some outage"


def describe_effort(storm: StormRecord) -> str:
    """Return a line that counts a storm's faults and requests, or "" if there were none."""
    faults = sum(len(round_.faults) for round_ in storm.rounds)
    succeeded = sum(round_.succeeded for round_ in storm.rounds)
    operations = succeeded + sum(round_.failed for round_ in storm.rounds)
    if not operations:
        return _count(faults, "fault") if faults else ""
    return (
        f"{_count(faults, 'fault')} under {_count(operations, 'operation')}, "
        f"of which {succeeded:,} succeeded"
    )


def _count(number: int, noun: str) -> str:
    return f"1 {noun}" if number == 1 else f"{number:,} {noun}s"


def _describe_rounds(storm: StormRecord) -> str:
    rounds = storm.rounds
    took_s = rounds[-1].at_s + rounds[-1].took_s if rounds else 0.0
    verdicts = [round_.verdict for round_ in rounds]
    counts = [f"{verdicts.count(RoundVerdict.PASSED)} of {len(rounds)} rounds passed"]
    counts += [f"round {one.number} failed" for one in rounds if one.verdict is RoundVerdict.FAILED]
    if unproven := verdicts.count(RoundVerdict.UNPROVEN):
        counts.append(f"{unproven} had no verdict")
    subject = "an interrupted storm" if storm.was_interrupted else "a storm"
    nodes = f" on {', '.join(storm.nodes)}" if storm.nodes else ""
    return f"{subject} of {format_duration(took_s)}{nodes}, seed {storm.seed}: {', '.join(counts)}"


def describe_round(round_: StormRound) -> str:
    """Return one line with the faults and the result of one round of a storm."""
    result = str(round_.verdict)
    if round_.reason:
        result += f": {round_.reason.splitlines()[0]}"
    elif round_.recovery:
        result += f", recovered after {format_duration(round_.recovery.at_most_s)}"
    return f"round {round_.number}: {round_.plan}: {result}"


def _name_rounds(numbers: Sequence[int]) -> str:
    noun = "round" if len(numbers) == 1 else "rounds"
    return f"{noun} {', '.join(map(str, numbers))}"
