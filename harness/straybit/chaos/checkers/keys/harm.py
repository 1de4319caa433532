"""Find lost, invented or unstable values in hot keys. These are harm in any store.

Theory of operation.

A value that nobody wrote is harm whenever it is read. All else is judged by the audit,
which begins after the last write, and reads each key until it has *settled*:
every node has returned the same value several times in a row, and no write had replaced it.
A node whose answer has changed must repeat the new one more often, since it may be flickering.

Nodes have a budget to catch up. After it, a replaced value is harm, and so is a value that goes
and comes again. A single change is not: a write that timed out may take effect at any time.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum

from straybit.chaos.checkers.confirmation import confirming_reads
from straybit.chaos.checkers.keys.logs import HotKeyLog, KeyLog
from straybit.chaos.checkers.keys.violations import (
    Violation,
    explain_in_order,
    explain_read,
    is_about_delete,
    shortest,
)
from straybit.chaos.history.operations import Delete, Operation, Status, StoreLayout, TrialStage

MIN_READS = 3
MIN_READS_IN_ALL = 9
"""The fewest reads of a key in an audit, through all nodes together."""


class Harm(StrEnum):
    """The kinds of harm that a key of the mixed workload can suffer, worst first."""

    INVENTED = "had a value that nobody wrote"
    LOST = "lost an acknowledged write"
    RESURRECTED = "came back after a delete"
    UNSETTLED = "never settled on one value"


@dataclass
class KeyFindings:
    """Which hot keys of one store were found intact, harmed or unreadable after the recovery."""

    store: HotKeyLog
    harm: dict[Harm, list[Violation]] = field(default_factory=dict)
    """One violation for each harmed key."""
    intact: int = 0
    expired: int = 0
    unread: list[str] = field(default_factory=list)
    """The keys that could not be read often enough through any node to be verified."""
    errors: dict[str, str] = field(default_factory=dict)
    """The last error of each node through which some key could not be read."""
    stale: list[Violation] = field(default_factory=list)
    """The last answers of nodes that returned an outdated value."""
    pending: dict[str, list[str]] = field(default_factory=dict)
    """For each node, the keys that must still be read through it."""
    is_waiting: bool = False
    """Whether some key needs time to settle, so that more reads alone would not help."""

    def lagging(self, since: float) -> list[str]:
        """Return the nodes that still serve a hot key's value that was replaced before `since`."""
        pairs = (stale.operations[:2] for stale in self.stale)
        return sorted({read.node for read, missed in pairs if missed.ended < since})

    def examples(self) -> dict[Harm, Violation]:
        """Return the shortest example of each kind of harm to the hot keys, worst first."""
        return {harm: shortest(self.harm[harm]) for harm in Harm if harm in self.harm}

    def describe_harm(self, zero: float) -> list[str]:
        """Return a line for each kind of harm to hot keys, with times counted from `zero`."""
        return [
            f"{len(self.harm[harm]):,} of {len(self.store.keys):,} hot keys {harm}: "
            f"{example.sentence(zero)} (key {example.key}){self._describe_late_reads(example.key)}"
            for harm, example in self.examples().items()
        ]

    def _describe_late_reads(self, key: str) -> str:
        """Say how many of a hot key's final reads were wrong, for a failure message.

        Only the reads count that came after the time limit for replicas to catch up.
        Return an empty string unless some were right and some wrong.
        In that case, a single example would suggest that a write is gone,
        although only some replicas lack it.
        """
        log = self.store.keys[key]
        overdue_from = self.store.layout.overdue_from or math.inf
        late = [read for read in log.gets if read.invoked > overdue_from]
        wrong = [read for read in late if not (log.was_written(read) and log.is_fresh(read))]
        if len(wrong) in (0, len(late)):
            return ""
        nodes = ", ".join(sorted({read.node for read in wrong}))
        return f"; {len(wrong)} of its last {len(late)} reads were wrong, through {nodes}"

    def describe_unread(self) -> str:
        """Return a line about the hot keys that could not be read after the recovery."""
        error = next(iter(self.errors.values()), "the answers kept changing")
        return (
            f"{len(self.unread):,} of {len(self.store.keys):,} hot keys could not be read "
            f"({error}); the first is {self.unread[0]}"
        )

    def describe_gaps(self) -> Iterator[str]:
        """Yield a line for each hot key, node or kind of operation that was not checked."""
        layout = self.store.layout
        for node, error in () if self.unread else self.errors.items():
            yield f"some hot keys were not read through {node}: {error}"
        if self.expired:
            yield f"{self.expired:,} hot keys had expired, and were not checked"
        if layout.left_out:
            reasons = (f"{name} ({reason})" for name, reason in layout.left_out.items())
            yield f"left out: {', '.join(reasons)}"
        if layout.why_stopped:
            yield layout.why_stopped


def describe_intact(stores: Sequence[KeyFindings]) -> str:
    """Describe how many hot keys are intact, and after how many operations."""
    intact = sum(keys.intact for keys in stores)
    if not intact:
        return "no hot key was read back"
    operations = itertools.chain(*(keys.store.operations for keys in stores))
    statuses = Counter(one.status for one in operations if one.stage is not TrialStage.RECOVERY)
    text = (
        f"{intact:,} hot keys are intact after {statuses.total():,} operations, "
        f"of which {statuses[Status.REFUSED] + statuses[Status.UNKNOWN]:,} failed"
    )
    if swept := sum(keys.store.layout.swept for keys in stores):
        text += f"; {swept:,} hot keys of earlier rounds are intact, too"
    return text


def reads_in_a_row(layout: StoreLayout) -> int:
    """Return how often each node must be asked for a hot key to verify it after the recovery."""
    return max(MIN_READS, layout.server_count, math.ceil(MIN_READS_IN_ALL / len(layout.readers)))


def check_keys(store: HotKeyLog) -> KeyFindings:
    """Check each hot key of a store for lost, invented or unstable values, in linear time."""
    findings = KeyFindings(store)
    for log in store.keys.values():
        if invented := next((read for read in log.gets if not log.was_written(read)), None):
            findings.harm.setdefault(Harm.INVENTED, []).append(explain_read(log, invented))
        elif log.writes and store.layout.last_audit is not None and not store.layout.is_cache:
            _KeyAudit(log, store.layout).add_to(findings)
    return findings


class _KeyAudit:
    """Decides whether a hot key is intact, from the values that nodes returned after recovery."""

    def __init__(self, log: KeyLog, layout: StoreLayout) -> None:
        self._log = log
        self._layout = layout
        self._nodes = [node for node in layout.readers if node not in layout.left_down]
        reads = [read for read in log.gets if read.stage is TrialStage.RECOVERY]
        self._late = [read for read in reads if read.invoked > (layout.overdue_from or math.inf)]
        # A read that fails does not withdraw an earlier answer, even one of an earlier audit.
        self._last = {read.node: read for read in reads if read.node in self._nodes}
        self._answers: dict[str, list[str | None]] = defaultdict(list)
        for read in reads:
            if read.invoked > (layout.last_audit or 0):
                self._answers[read.node].append(read.result)

    def add_to(self, findings: KeyFindings) -> None:
        log = self._log
        stale = [read for read in self._last.values() if not log.is_fresh(read)]
        findings.stale += [explain_read(log, read) for read in stale]
        if harm := self._find_harm(stale):
            findings.harm.setdefault(harm[0], []).append(harm[1])
            return
        if log.has_expired and not self._last:
            findings.expired += 1
            return

        do_agree = len({read.result for read in self._last.values()}) <= 1 and not stale
        pending = [node for node in self._nodes if not (do_agree and self._has_settled(node))]
        if len(pending) < len(self._nodes):
            findings.intact += 1
        elif log.has_expired:
            findings.expired += 1
        elif self._nodes:
            findings.unread.append(log.key)
        if not log.has_expired:
            self._add_pending(findings, pending)
            findings.is_waiting |= not do_agree

    def _add_pending(self, findings: KeyFindings, nodes: Sequence[str]) -> None:
        for node in nodes:
            findings.pending.setdefault(node, []).append(self._log.key)
        for read in self._log.unanswered:
            if read.node in nodes and read.stage is TrialStage.RECOVERY:
                findings.errors[read.node] = read.error
                findings.is_waiting = True

    def _has_settled(self, node: str) -> bool:
        runs = [len(list(run)) for _, run in itertools.groupby(self._answers[node])]
        if len(runs) <= 1:
            return sum(runs) >= reads_in_a_row(self._layout)
        return runs[-1] >= confirming_reads(len(runs) - 1)

    def _find_harm(self, last_stale: Sequence[Operation]) -> tuple[Harm, Violation] | None:
        log = self._log
        if self._layout.overdue_from is None and not log.has_expired:
            return None
        stale = itertools.chain(itertools.filterfalse(log.is_fresh, self._late), last_stale)
        if read := next(stale, None):
            violation = explain_read(log, read)
            return Harm.RESURRECTED if is_about_delete(violation) else Harm.LOST, violation
        if reads := self._find_return():
            return Harm.UNSETTLED, explain_in_order(log, "", reads)
        return None

    def _find_return(self) -> tuple[Operation, ...]:
        """Return three reads in which a hot key's value vanishes and then reappears, or none.

        Only the reads count that came after the time limit for replicas to catch up.
        """
        may_vanish_again = any(
            isinstance(write.request, Delete) and write.status is Status.UNKNOWN
            for write in self._log.writes
        )
        for value in dict.fromkeys(read.result for read in self._late):
            if value is None and may_vanish_again:
                continue
            same = [read for read in self._late if read.result == value]
            first, last = same[0], same[-1]
            for other in self._late:
                is_between = first.completed < other.invoked and other.completed < last.invoked
                if is_between and other.result != value:
                    return first, other, last
        return ()
