"""Make nodes read the damage on their disks, and record how they react."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence

from straybit.chaos.checkers.rot import RotFindings
from straybit.chaos.disks import FileDamage
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.problems import ProblemKind, sentences
from straybit.chaos.history.rot import ReadResult, RotRound
from straybit.chaos.trial.audit import await_owed
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.probe_choice import basic_probes
from straybit.chaos.workload.protocol import Owed
from straybit.waiting import waiting_for

ROUND_INTERVAL_S = 0.2
LAST_READ_TIMEOUT_S = 2.0
"""How long to repeat the reads at the end of a trial, if they fail."""


class RotWatch:
    """Applies the bit rot faults of one trial, and records how the nodes react.

    In a trial without bit rot, its methods do nothing.
    """

    def __init__(self, observer: Observer, faults: Sequence[Fault]) -> None:
        self._observer = observer
        self._history = observer.history
        self._clock = observer.subject.clock
        self._faults = faults

    @property
    def _damages(self) -> list[FileDamage]:
        """An object for each file that the trial has damaged with bit rot so far."""
        return [
            fault.damage
            for fault in self._faults
            if fault.damage and self._observer.has_applied(fault)
        ]

    def begin(self, faults: Sequence[Fault]) -> None:
        """Apply bit rot to files, and wait until their nodes work again or refuse to.

        The workload pauses meanwhile, because a write could replace the damage before any read.
        """
        if not faults:
            return
        workloads = self._observer.workloads
        if workloads is not None:
            workloads.stop()
        for fault in faults:
            assert fault.damage is not None
            with waiting_for(f"a file of {fault.damage.node} to be damaged"):
                self._observer.apply(fault)
            self._history.rot.append(fault.damage.history)
            if fault.damage.node in self._history.compared:
                self._history.application_replicas = None  # each state is that of one node
        self._run_round()
        self.wait_until(self._has_started, self._history.budgets["recovered"])
        if workloads is not None:
            workloads.start()

    def _has_started(self, findings: RotFindings) -> bool:
        waited_s = self._clock.now() - findings.readable_since
        keeps_refusing = findings.refusal and waited_s > self._history.budgets["detected"]
        latest = findings.latest
        return bool(
            keeps_refusing or not (latest.problems if findings.wrong else latest.shortcomings)
        )

    def settle(self) -> None:
        """Read from each node with bit rot until it detects or repairs the damage.

        If a read returns wrong data, give that time to spread instead.
        """

        def is_decided(findings: RotFindings) -> bool:
            if findings.wrong:
                self._find_copies()
                return bool(findings.rot.copies)
            # A node may read the page at its start, and take part in reads only later.
            is_handled = findings.detections or findings.repaired_at is not None
            return bool(is_handled or findings.rot.is_control)

        self.wait_until(is_decided, self._history.budgets["detected"])

    def is_hopeless(self) -> bool:
        """Return whether to stop awaiting the recovery, since a node with bit rot stays broken.

        Call this after a round of probes has failed.
        """
        return bool(self._history.rot) and (self._is_any_down() or self._has_server_hung())

    def _has_server_hung(self) -> bool:
        """Return whether a single server has not recovered in time from bit rot that it logged.

        Waiting beyond the recovery budget is pointless: it has no replica to repair the file from.
        """
        history, workloads = self._history, self._observer.workloads
        if workloads is None or (start := history.recovery) is None:
            return False
        latest = history.probes[-1]
        deadline = self._observer.deadline(history.budgets[start.budget], since=start.began)
        if not deadline.has_passed(latest.began):
            return False
        unhealthy = {one.node for one in latest.failures if one.kind is ProblemKind.UNHEALTHY}
        suspects = unhealthy & workloads.single_servers()
        rots = (RotFindings(rot, history) for rot in history.rot if rot.receipt.node in suspects)
        return any(rot.has_named_damage and not rot.latest.file.is_repaired for rot in rots)

    def _is_any_down(self) -> bool:
        """Return whether a node with bit rot is down for good, so that no recovery is possible."""
        self._observer.fetch_exits()
        self._observer.fetch_notices()
        rots = [RotFindings(rot, self._history) for rot in self._history.rot]
        if any(findings.keeps_exiting and not findings.latest.is_down for findings in rots):
            self._run_round()
        return any(rot.rounds[-1].is_down for rot in self._history.rot)

    def conclude(self) -> None:
        """Read the data again after a recovery from bit rot, and see where the damage spread."""
        if not self._damages:
            return
        self._run_round()
        self.wait_until(lambda findings: not findings.latest.problems, LAST_READ_TIMEOUT_S)
        self.wait_until(self._has_caught_up, self._history.budgets["recovered"])
        self._find_copies()
        for damage in self._damages:
            rot = damage.history
            wrong = rot.rounds[-1].reads_with(ReadResult.WRONG, ReadResult.MISSING)
            may_be_forwarded = any(read.node != rot.receipt.node for read in wrong)
            is_only_source = len(self._damages) == 1
            if may_be_forwarded and is_only_source and not rot.copies:
                rot.reads_without_node = tuple(damage.read_without_node())

    def _has_caught_up(self, findings: RotFindings) -> bool:
        """Return whether reads after bit rot no longer miss data, or the time for that is up."""
        rounds = findings.rot.rounds
        if any(probes.reads_with(ReadResult.WRONG) for probes in rounds):
            return True
        lacking = list(
            itertools.takewhile(lambda one: one.reads_with(ReadResult.MISSING), reversed(rounds))
        )
        since = (
            lacking[-1].began
            if len(self._history.periods) > 1 and lacking
            else findings.rot.receipt.at
        )
        return not lacking or rounds[-1].began >= since + self._history.budgets["recovered"]

    def wait_until(self, is_done: Callable[[RotFindings], bool], timeout_s: float) -> None:
        """Probe and read each node with bit rot until `is_done` says so, or the node is down.

        On a busy machine, the timeout is extended.
        """
        history = self._history

        def is_pending() -> bool:
            rots = (RotFindings(rot, history) for rot in history.rot)
            return not all(findings.latest.is_down or is_done(findings) for findings in rots)

        def read(is_late: bool) -> Owed:
            self._run_round()
            return Owed(is_pending=not is_late and is_pending())

        if is_pending():
            every_s = ROUND_INTERVAL_S * history.traits.slow_motion
            with waiting_for("the node to react to the damage", timeout_s):
                await_owed(
                    self._observer, read, [self._observer.deadline(timeout_s)], every_s=every_s
                )

    def _run_round(self) -> None:
        began = self._clock.now()
        unhealthy = self._check_health()
        self._observer.fetch_exits()
        for damage in self._damages:
            is_down = damage.is_down()
            file = damage.inspect()
            reads = tuple(damage.read())
            if RotFindings(damage.history, self._history).keeps_exiting:  # it runs in between
                is_down |= bool(unhealthy) or any(read.has_failed for read in reads)
            probes = RotRound(
                began=began,
                ended=self._clock.now(),
                unhealthy=(f"{damage.history.receipt.node} has exited",) if is_down else unhealthy,
                file=file,
                reads=reads,
                is_down=is_down,
            )
            damage.history.rounds.append(probes)
        self._observer.fetch_notices()
        self._observer.fetch_load()

    def _check_health(self) -> tuple[str, ...]:
        for probe in basic_probes(self._observer.subject.system):
            if not probe.overwrites and (problems := sentences(probe.run())):
                return problems
        return ()

    def _find_copies(self) -> None:
        for damage in self._damages:
            damage.history.copies.update(damage.find_copies())
