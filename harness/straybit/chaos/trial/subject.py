"""The adapter between a user's `System` and a trial. Only it asks what kind of system that is."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from straybit.chaos.history.records import DamagedAnswer, SystemTraits
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.slow_motion import MAX_FACTOR
from straybit.chaos.steady import PROBES
from straybit.chaos.trial.budgets import BUDGETS
from straybit.chaos.trial.target_view import TargetView
from straybit.chaos.workload.tap import ClientTap
from straybit.target import Backend, System

LOOK_INTERVAL_S = 0.2
"""The pause between comparisons of a user's system while a trial waits for something else."""


@dataclass
class EarlierTrials:
    """The damage and the unnoticed flips that earlier trials have left in a running system."""

    damage: list[DamagedAnswer] = field(default_factory=list)
    unnoticed_flips: list[str] = field(default_factory=list)
    """The flips that went unnoticed, and so may still cause damage."""


_EARLIER_TRIALS: WeakKeyDictionary[Backend, EarlierTrials] = WeakKeyDictionary()


class Subject:
    """A trial's handle on the system under test, with its clock and the timeouts that suit it.

    `requests` records the requests that the test itself sends, if there is a test.
    """

    def __init__(self, system: System, requests: ClientTap | None = None) -> None:
        self.system = _view_of(system)
        self.backend = system.backend
        self.clock = system.backend.clock
        self.earlier = _EARLIER_TRIALS.setdefault(system.backend, EarlierTrials())
        self.requests = requests or ClientTap(self.clock.now)
        slow_motion = self.system.slow_motion
        self.traits = SystemTraits(
            slow_motion=slow_motion,
            time_scale=0.0 if system.is_stepped else 1.0,
            is_shared=system.is_own,
            collapses_under_load=system.is_own and slow_motion < MAX_FACTOR,
            stalls_change_state=system.stalls_change_state,
        )
        self.steady_rounds = 1 if system.is_stepped else PROBES
        """How many good rounds of probes in a row make a steady state."""
        # The model reports at once that it has read a message, so no wait can hide its damage.
        needs_looks = not (system.is_own or system.is_stepped)
        self.look_interval_s = LOOK_INTERVAL_S if needs_looks else None
        """How often to compare the state while waiting for something else, if at all."""
        self._min_timeouts = BUDGETS if system.is_own else {}

    def timeout_s(self, budgets: Mapping[str, float], name: str) -> float:
        """Return how many seconds to wait for an event that has a budget, such as a recovery.

        For straybit's model of S3, that is at least the default budget, so that a shorter budget's
        overrun can be measured.
        """
        return max(budgets[name], self._min_timeouts.get(name, 0.0) * self.traits.slow_motion)

    def stopped(self) -> set[str]:
        """Return the services that were taken down on purpose.

        That includes those which a user's `System` has stopped with its own methods.
        """
        # The released `Backend` only has lines, such as "db is paused".
        return {line.partition(" ")[0] for line in self.backend.away()}


def _view_of(system: System) -> InstrumentedSystem:
    if isinstance(system, TargetView):
        return system
    if system.is_own and isinstance(system, InstrumentedSystem):
        return system.apart()
    return TargetView(system)
