"""Whether a node read the bit rot on its disk, and what it did about it.

Damage that nobody read proves nothing. The evidence of a read is a wrong answer, a check's notice,
the kernel's report that the damaged page was read, or a read of the file that led to its repair.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property

import msgspec

from straybit.chaos.checkers.load import load_for_waits, time_left_s
from straybit.chaos.checkers.recovery import RecoveryBounds
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import MAX_EXITS, ReadResult, RotHistory, RotRead, RotRound
from straybit.journal.records import Detection

REPAIR = "repair"
"""The name of the detection if a read makes a node repair its file, and no check logs that."""
CLIENT_CHECKSUM = "client:checksum"
"""The name of the detection if a client's checksum rejects damage that a node passed on."""


class RotFindings:
    """Finds out whether bit rot in one file did harm, and whether it was detected and repaired."""

    def __init__(self, rot: RotHistory, history: TrialHistory) -> None:
        self.rot = rot
        self.node = rot.receipt.node
        self.latest = rot.rounds[-1] if rot.rounds else RotRound(began=0.0, ended=0.0)
        self._history = history

    # -- harm --------------------------------------------------------------------------------------

    @cached_property
    def wrong(self) -> list[str]:
        """Failure messages about each wrong or missing value that was read after bit rot.

        A missing value counts only if the node still lacks it after the recovery budget.
        """
        lines: list[str] = []
        for probes in self.rot.rounds:
            lines += map(str, probes.reads_with(ReadResult.WRONG))
            is_final = probes is self.latest and self._history.recovery is not None
            missing = probes.reads_with(ReadResult.MISSING)
            if missing and (is_final or self._is_overdue(probes)):
                lines += map(str, missing)
        if text := self.rot.rotten_text:
            damages = [damage for state in self._history.states for damage in state.wrong]
            lines += [str(damage) for damage in damages if text in damage.value]
        return lines

    def _is_overdue(self, probes: RotRound) -> bool:
        """Return whether a round of probes began after the recovery budget for bit rot ran out."""
        if probes.unhealthy or self.rot.is_control:
            return False
        load = load_for_waits(self._history)
        budget_s = self._history.budgets["recovered"]
        return not time_left_s(load, budget_s, since=self.rot.receipt.at, at=probes.began)

    @cached_property
    def reached(self) -> dict[str, str]:
        """The other nodes to which bit rot has spread, each with a line of evidence.

        Such a node stores the damaged data, and does not just forward it.
        """
        evidence = {}
        for read in self.rot.reads_without_node or ():
            if read.result in (ReadResult.WRONG, ReadResult.MISSING):
                evidence[read.node] = f"{read} while {self.node} was stopped"
        for node, path in self.rot.copies.items():
            evidence[node] = f"{node} has the damaged bytes in {path}"
        damaged = {rot.receipt.node for rot in self._history.rot}
        return {node: line for node, line in evidence.items() if node not in damaged}

    @property
    def harm(self) -> list[str]:
        """Failure messages about the wrong data that bit rot has caused, worst first."""
        return [*self.reached.values(), *self.wrong]

    @property
    def has_changed_data(self) -> bool:
        """Whether bit rot caused a changed value, and not only missing ones."""
        reads = (read for one in self.rot.rounds for read in one.reads_with(ReadResult.MISSING))
        return not set(self.harm).issubset(map(str, reads))

    # -- detection and repair ----------------------------------------------------------------------

    @cached_property
    def detections(self) -> tuple[Detection, ...]:
        """The evidence that bit rot in a file was detected: each check's first error per node.

        If no check reported one, but a read made the node repair the file,
        that repair counts as the detection.
        """
        first: dict[tuple[str, str], Detection] = {}
        for detection in (*self._logged(), *self._rejected()):
            first.setdefault((detection.by, detection.service), detection)
        if first or self.repaired_at is None or not self.latest.file.file_was_read:
            return tuple(first.values())
        if any(map(self._served_before_reading, self.rot.rounds)):
            return (Detection(by=REPAIR, service=self.rot.service, at_s=self.repaired_at),)
        return ()

    def _served_before_reading(self, probes: RotRound) -> bool:
        """Return whether probes show that a node started up without reading its damaged file.

        If so, a later repair of the bit rot was caused by a client's read.
        Otherwise, the node may just load and replace the file at every start, without verifying it.
        """
        is_up = not probes.problems or RotRead(self.node, ReadResult.RIGHT) in probes.reads
        return is_up and not probes.file.file_was_read and not probes.file.is_repaired

    def _rejected(self) -> Iterator[Detection]:
        for probes in self.rot.rounds:
            if probes.reads_with(ReadResult.REJECTED):
                yield Detection(by=CLIENT_CHECKSUM, service=self.rot.service, at_s=probes.ended)

    def _logged(self) -> Iterator[Detection]:
        rot = self.rot
        if self.latest.file.is_untouched:
            return
        also_damaged = {other.service for other in self._history.rot} - {rot.service}
        for notice in sorted(self._history.notices, key=lambda notice: notice.at):
            is_about_it = notice.by in rot.checks and rot.about in ("", notice.about)
            if is_about_it and notice.at >= rot.receipt.at and notice.service not in also_damaged:
                yield Detection(
                    by=notice.by,
                    service=notice.service,
                    at_s=notice.at,
                    detail=notice.about,
                    algorithm=notice.algorithm,
                )

    @property
    def readable_since(self) -> float:
        """The time at which a node worked again after bit rot, so that its data could be read."""
        healthy = [probes for probes in self.rot.rounds if not probes.unhealthy]
        working = [probes for probes in healthy if not probes.problems]
        return [*working, *healthy, self.latest][0].ended

    def detected_after_s(self, by: str | None = None) -> float | None:
        """Return the seconds until bit rot was detected, from when its node worked again.

        `by` names a check or an algorithm; by default, any counts. Return None without a detection.
        """
        for detection in self.detections:
            if by in (None, detection.by, detection.algorithm):
                return max(0.0, (detection.at_s or 0.0) - self.readable_since)
        return None

    @cached_property
    def repaired_at(self) -> float | None:
        """When a node was first seen working with its bit rot repaired, without a later relapse."""
        repaired_at = None
        for probes in self.rot.rounds:
            is_wrong = probes.reads_with(ReadResult.WRONG, ReadResult.MISSING)
            if is_wrong or probes.is_down or not probes.file.is_repaired or self.rot.is_control:
                repaired_at = None
            elif repaired_at is None and not probes.problems:
                repaired_at = probes.ended
        return repaired_at

    @property
    def has_named_damage(self) -> bool:
        """Whether a check in the node with bit rot has itself logged that damage.

        An exit of that node then does not count as a crash.
        """
        return any(detection.service == self.rot.service for detection in self._logged())

    @property
    def keeps_exiting(self) -> bool:
        """Whether a node has logged its bit rot, and exits again after each automatic restart."""
        receipt = self.rot.receipt
        exits = [one for one in self._history.exits if one.service == self.node and not one.host]
        return sum(one.t >= receipt.at for one in exits) >= MAX_EXITS and self.has_named_damage

    @property
    def refusal(self) -> str:
        """A sentence on how a node refuses to use its file with bit rot, or an empty string."""
        latest = self.latest
        if 0 < len(latest.reads_with(ReadResult.REJECTED)) == len(latest.problems):
            return f"{self.node} keeps serving the damage, and its clients reject that"
        if not self.has_named_damage:
            return ""
        if latest.is_down:
            return f"{self.node} refuses to start"
        if latest.unhealthy or latest.reads_with(ReadResult.UNANSWERED):
            return ""
        return f"{self.node} refuses to return the data" if latest.problems else ""

    @property
    def refusal_errors(self) -> list[str]:
        """The errors with which a running node refuses reads while its bit rot is unrepaired."""
        if not self.refusal or self.latest.is_down or self.latest.file.is_repaired:
            return []
        reads = self.latest.reads_with(ReadResult.FAILED)
        return [read.error for read in reads if read.node == self.node]

    # -- validity ----------------------------------------------------------------------------------

    @property
    def was_met(self) -> bool:
        """Whether the node with bit rot is known to have read the damaged part of its file."""
        file = self.latest.file
        was_rewritten = file.file_was_read and file.is_repaired
        return bool(self.harm or self.detections or file.page_was_read or was_rewritten)

    @property
    def doubt(self) -> str:
        """Why finding no harm after bit rot proves nothing, or an empty string."""
        rot = self.rot
        if rot.is_control:
            checks = [detection.by for detection in self.detections]
            return f"{checks[0]} reported damage, although nothing was changed" if checks else ""
        if not self.was_met:
            advice = "Make the node read it inside the `with` block, for example with a scrub"
            if rot.other_paths:
                advice += f", or aim at another file with path={rot.other_paths[0]!r}"
            return f"nothing shows that the damage in {rot.receipt} was read. {advice}"
        if rot.is_copy_of_queue and not self.detections and self.repaired_at is None:
            return (
                "no check named the damage, and consumers may not have read the replica on "
                f"{self.node}. Test bit rot on a broker with a single node"
            )
        return "" if self.refusal else rot.why_unchecked

    def describe(self) -> str:
        """Describe which file had bit rot, and whether its node repaired or refused it."""
        if self.rot.is_control:
            return f"nothing was changed in {self.rot.receipt.path} of {self.node}"
        fate = self.refusal
        if self.repaired_at is not None:
            fate = f"{self.node} repaired the file later"
        return "; ".join(filter(None, [f"the damage was in {self.rot.receipt}", fate]))


def with_restarts(
    bounds: RecoveryBounds, rots: Sequence[RotFindings], history: TrialHistory
) -> RecoveryBounds:
    """Return the bounds on a recovery's duration, including nodes' restarts after bit rot."""
    for findings in rots:
        if problems := findings.latest.problems:
            lines = (findings.refusal or problems[0], *bounds.problems)
            bounds = msgspec.structs.replace(bounds, at_most_s=None, problems=lines)
        elif findings.rot.rounds and history.traits.time_scale:
            bounds = _with_restart(bounds, findings.rot, history)
    return bounds


def _with_restart(bounds: RecoveryBounds, rot: RotHistory, history: TrialHistory) -> RecoveryBounds:
    if bounds.at_most_s is None or bounds.since is None:
        return bounds
    since = rot.receipt.at
    working = [index for index, probes in enumerate(rot.rounds) if not probes.problems]
    turn = next((index for index in working if not rot.rounds[index].shortcomings), working[0])
    broken_at = rot.rounds[turn - 1].began if turn else since
    working_at = rot.rounds[turn].ended
    last_problem = rot.rounds[turn - 1].shortcomings[0] if turn else ""

    has_other_faults = len(history.periods) > len(history.rot)
    if has_other_faults and bounds.at_most_s >= working_at - since:
        return bounds
    if bounds.last_problem and not has_other_faults:  # it was still broken after the block
        broken_at = bounds.since + bounds.at_least_s
        working_at = bounds.since + bounds.at_most_s
        last_problem = bounds.last_problem
    return RecoveryBounds(
        at_least_s=round(broken_at - since, 6),
        at_most_s=round(working_at - since, 6),
        since=since,
        why_vague="The probes and reads after the damage are too slow; use a longer budget.",
        last_problem=last_problem,
    )
