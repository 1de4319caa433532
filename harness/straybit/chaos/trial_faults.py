"""Host faults as the faults of a trial."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack

from straybit.chaos.host_faults import HostFault, Restart, StorageFault
from straybit.chaos.hosts import ClusterHosts
from straybit.chaos.timeline import FaultTimeline
from straybit.target import Time
from straybit.trial.other_faults import FaultEnd, OtherFaults
from straybit.trial.recovery import Probes, await_symptom


class TrialFaults(OtherFaults):
    """See OtherFaults. Raises FlipIdError for a fault that the cluster cannot have.

    A `Restart` happens at the end of the trial's block, so that its recovery can be watched.
    """

    def __init__(
        self,
        faults: Sequence[HostFault],
        hosts: ClusterHosts,
        *,
        timeline: FaultTimeline,
        probes: Probes,
        clock: Time,
    ) -> None:
        for fault in faults:
            hosts.check(fault)
        self.names = tuple(map(repr, faults))
        self.hosts = tuple(fault.host for fault in faults)
        self._faults = faults
        self._hosts = hosts
        self._timeline = timeline
        self._probes = probes
        self._clock = clock
        self._undo = ExitStack()
        self._applied_at = clock.now()

    def apply(self) -> None:
        """See OtherFaults."""
        self._applied_at = self._clock.now()
        self._timeline.settle()
        for fault in self._faults:
            if not isinstance(fault, Restart):
                self._undo.enter_context(self._hosts.inject(fault))

    def await_effect(self, budget_s: float) -> str:
        """See OtherFaults. A probe that misses a service's absence would miss its return, too."""
        for fault in self._faults:
            if isinstance(fault, Restart):
                self._hosts.stop(fault.host)
                self._undo.callback(self._hosts.restart, fault.host)
        down = [fault.host for fault in self._faults if not isinstance(fault, StorageFault)]
        if not down or await_symptom(self._probes, self._clock, budget_s):
            return ""
        return (
            f"nothing went wrong without {', '.join(down)}, so there is no recovery to measure. "
            f"{self._probes.advice}"
        ).strip()

    def revert(self) -> None:
        """See OtherFaults."""
        with self._hosts.timed():
            self._undo.close()

    def first_end(self) -> FaultEnd | None:
        """See OtherFaults."""
        ends = self._timeline.ends_since(self._applied_at)
        return ends[0] if ends else None

    def settle(self) -> None:
        """See OtherFaults."""
        self._timeline.settle()
