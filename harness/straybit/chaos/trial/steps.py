"""The faults of one trial, and when each is due."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.plan import BoundStep
from straybit.chaos.history.records import (
    PlannedStep,
    TrialHistory,
)
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.schedule import Schedule
from straybit_faults.flip import Flip


class TrialSteps:
    """The list of a trial's faults, with the schedule on which they begin and end.

    `untimed` are the faults that last for the whole `with` block, and `schedule` has the others.
    Each fault is also listed in the trial's history, flips first.
    """

    def __init__(
        self, system: InstrumentedSystem, history: TrialHistory, steps: Iterable[BoundStep]
    ) -> None:
        ordered = sorted(steps, key=lambda step: step.fault.flip is None)
        self.untimed = [step.fault for step in ordered if not step.is_timed]
        self.schedule = Schedule(ordered, system.slow_motion)
        self.faults: list[Fault] = []
        self.flips: tuple[Flip, ...] = ()
        self._system = system
        self._history = history
        self._serial = next(system.backend.serials)
        self.add(ordered)

    def add(self, steps: Sequence[BoundStep]) -> None:
        """Add faults, with their times, to the trial and to its history.

        Raises FlipIdError, and ValueError for two equal flips.
        """
        planned = [PlannedStep(step.fault.name, step.at_s, step.for_s, step.part) for step in steps]
        flips = [(str(step.fault.flip), step.part, step.at_s) for step in steps if step.fault.flip]
        for step in steps:
            step.fault.join(self._system, f"t{self._serial:05}-{len(self.faults)}")
            self.faults.append(step.fault)
        if len(set(flips)) < len(flips):
            raise ValueError(
                "two flips of a trial are the same, and the second would undo the first; "
                "remove one of them"
            )
        history = self._history
        history.plan += tuple(planned)
        self.flips = tuple(fault.flip for fault in self.faults if fault.flip)
        history.flips = tuple(map(str, self.flips))
        for fault in (step.fault for step in steps if not step.fault.flip):
            is_in_parts = fault.takes_turns or fault.has_parts
            if not (is_in_parts and history.host_faults[-1:] == (fault.name,)):
                history.host_faults += (fault.name,)
        history.is_control = bool(self.faults) and all(fault.is_control for fault in self.faults)

    @property
    def damages_files(self) -> bool:
        """Whether any fault of the trial is bit rot."""
        return any(fault.damage for fault in self.faults)

    @property
    def stopped(self) -> set[str]:
        """The nodes that a trial's faults stop at the same time, or in a rolling restart.

        Nodes that other scheduled faults stop do not count,
        since the store may fail over between those faults.
        """
        faults = [one for one in self.faults if one.comes_last or one.takes_turns] + self.untimed
        stops = (fault for fault in faults if fault.halts and not self.damages_files)
        return {service for fault in stops for service in fault.services}
