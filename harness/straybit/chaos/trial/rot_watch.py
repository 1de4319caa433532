"""Lead nodes to the damage on their disks, and write what they do into the history."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from straybit.chaos.checkers.load import patience_s
from straybit.chaos.checkers.rot import RotFindings
from straybit.chaos.faults.rot_fault import RotFault
from straybit.chaos.history.rot import ReadResult, RotRound
from straybit.chaos.trial.observer import Observer

ROUND_INTERVAL_S = 0.2
LAST_READ_TIMEOUT_S = 2.0
"""How long to repeat the reads at the end of a trial, if they fail."""


class RotWatch:
    """Applies and follows the bit rot of one trial. Without any, its methods do nothing."""

    def __init__(self, observer: Observer, faults: Sequence[RotFault]) -> None:
        self._observer = observer
        self._history = observer.history
        self._clock = observer.subject.clock
        self._faults = faults

    def begin(self) -> None:
        """Damage the files, and wait until their nodes work again or refuse to.

        The workload pauses meanwhile, because a write could replace the damage before any read.
        """
        if not self._faults:
            return
        workload = self._observer.workload
        if workload is not None:
            workload.stop()
        for fault in self._faults:
            fault.sessions = workload.sessions if workload else ()
            self._observer.apply(fault)
            self._history.rot.append(fault.history)
            if fault.history.receipt.node in self._history.compared:
                self._history.application_replicas = None  # each state is that of one node
        self._run_round()
        self.wait_until(self._has_started, self._history.budgets["recovered"])
        if workload is not None:
            workload.start()

    def _has_started(self, findings: RotFindings) -> bool:
        waited_s = self._clock.now() - findings.readable_since
        keeps_refusing = findings.refusal and waited_s > self._history.budgets["detected"]
        return bool(keeps_refusing or not findings.latest.problems)

    def settle(self) -> None:
        """Read until the node has dealt with the damage, and give wrong data time to spread."""

        def is_decided(findings: RotFindings) -> bool:
            if findings.wrong:
                self._find_copies()
                return bool(findings.rot.copies)
            # A node may read the page at its start, and take part in reads only later.
            is_handled = findings.detections or findings.repaired_at is not None
            return bool(is_handled or findings.rot.is_control)

        self.wait_until(is_decided, self._history.budgets["detected"])

    def conclude(self) -> None:
        """Read once more after the recovery, and find out which other nodes have the damage."""
        if not self._faults:
            return
        self._run_round()
        self.wait_until(lambda findings: not findings.latest.problems, LAST_READ_TIMEOUT_S)
        self._find_copies()
        for fault in self._faults:
            rot = fault.history
            wrong = rot.rounds[-1].reads_with(ReadResult.WRONG, ReadResult.MISSING)
            may_be_forwarded = any(read.node != rot.receipt.node for read in wrong)
            is_only_source = len(self._faults) == 1
            if may_be_forwarded and is_only_source and not rot.copies:
                rot.reads_without_node = tuple(fault.read_without_node())

    def wait_until(self, is_done: Callable[[RotFindings], bool], timeout_s: float) -> None:
        """Run rounds until each file is done, or its node is down. A busy machine gets longer."""
        history = self._history
        began = self._clock.now()
        due = began

        def is_pending(findings: RotFindings) -> bool:
            return not (findings.latest.is_down or is_done(findings))

        while any(is_pending(RotFindings(rot, history)) for rot in history.rot):
            self._clock.pause(max(0.0, due - self._clock.now()))
            is_last = self._clock.now() >= began + patience_s(history, timeout_s)
            self._run_round()
            if is_last:
                return
            due = self._clock.now() + ROUND_INTERVAL_S * history.traits.slow_motion

    def _run_round(self) -> None:
        began = self._clock.now()
        unhealthy = self._check_health()
        for fault in self._faults:
            is_down = fault.is_down()
            file = fault.inspect()
            reads = tuple(fault.read())
            probes = RotRound(
                began=began,
                ended=self._clock.now(),
                unhealthy=(f"{fault.history.receipt.node} has exited",) if is_down else unhealthy,
                file=file,
                reads=reads,
                is_down=is_down,
            )
            fault.history.rounds.append(probes)
        self._observer.fetch_notices()
        self._observer.fetch_load()

    def _check_health(self) -> tuple[str, ...]:
        for probe in self._observer.subject.system.health_probes(is_disrupted=False):
            if not probe.overwrites and (problems := tuple(map(str, probe.run()))):
                return problems
        return ()

    def _find_copies(self) -> None:
        for fault in self._faults:
            fault.history.copies.update(fault.find_copies())
