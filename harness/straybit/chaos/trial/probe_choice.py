"""Which probes a round has, and in what order.

Probes come from the system, the faults and the workloads. Each says what it is good for,
in the fields of its `HealthProbe`, and the choice depends on nothing else.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.chaos.checkers.dependents import stores_work_since
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.visitor import APPLICATION
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem
from straybit.chaos.trial import workload_probes
from straybit.chaos.trial.observer import Observer


class ProbeChoice:
    """Chooses which probes a trial runs to notice a fault, and which to confirm the recovery."""

    def __init__(self, observer: Observer) -> None:
        self._observer = observer
        self._history = observer.history
        self._system = observer.subject.system
        self.state = HealthProbe("state", lambda: observer.read_state().failures)

    def for_symptoms(self) -> list[HealthProbe]:
        """Return the probes that can notice a fault."""
        probes = [one for one in self._system.health_probes(is_disrupted=True) if one.is_symptom]
        symptoms = _independent(probes)
        if not self._system.has_tests_own_probe:  # that one alone says what is broken
            of_workloads = workload_probes.symptom_probes(self._observer)
            symptoms = [*self._with_state(symptoms), *of_workloads]
            # Their failure says nothing about the return of a store, but it does about their own.
            away = set(map(short_name, self._observer.cut_off()))
            if not away.isdisjoint(self._history.dependents) or all(
                one.is_application for one in self._history.workloads
            ):
                symptoms += [probe for probe in probes if probe.dependent]
        return [*symptoms, *self._observer.probes_of_faults()]

    def for_dependents(self, since: float) -> list[HealthProbe]:
        """Return the probes of those callers that no fault has stopped or cut off."""
        away = set(map(short_name, self._observer.cut_off()))
        probes = self._system.health_probes(is_disrupted=True, since=since)
        return [probe for probe in probes if probe.dependent and probe.dependent not in away]

    def for_interlude(self) -> list[HealthProbe]:
        """Return the probes that show whether a node works again, between two faults of a trial."""
        return self._with_state(_independent(self._all()))

    def for_recovery(self, extra: Sequence[HealthProbe]) -> list[HealthProbe]:
        """Return all probes that must pass before the system counts as recovered.

        Those of callers come last, so that their failure shows that the stores work.
        """
        probes = self._all()
        dependents = [probe for probe in probes if probe.dependent]
        if dependents and (self._system.has_tests_own_probe or not self._observer.is_whole()):
            dependents = []
        return [*self._with_state([*_independent(probes), *extra]), *dependents]

    def _all(self) -> list[HealthProbe]:
        history, observer = self._history, self._observer
        was_disrupted = any(period.is_disruptive for period in history.periods)
        # A trial does not wait for the return of a service that its test has left down.
        is_disrupted = history.is_repair or (was_disrupted and not observer.cut_off())
        of_system = self._system.health_probes(
            is_disrupted=is_disrupted, since=stores_work_since(history)
        )
        has_own = self._system.has_tests_own_probe
        of_workloads = [] if has_own else workload_probes.recovery_probes(observer)
        # An application may reach its store through a proxy, so the system's dependents are last.
        dependents = [probe for probe in of_system if probe.dependent]
        of_stores = [probe for probe in of_workloads if probe.dependent != APPLICATION]
        dependents += [probe for probe in of_workloads if probe.dependent == APPLICATION]
        return [*observer.probes_of_faults(), *_independent(of_system), *of_stores, *dependents]

    def _with_state(self, probes: Sequence[HealthProbe]) -> list[HealthProbe]:
        """Add the probe that looks for wrong values in the system's data to a list of probes.

        It is placed before the probes that write, since those could overwrite a wrong value.
        """
        readers = [probe for probe in probes if not probe.overwrites]
        writers = [probe for probe in probes if probe.overwrites]
        return [*readers, self.state, *writers]


def basic_probes(system: InstrumentedSystem) -> list[HealthProbe]:
    """Return the probes that check a system's health when no fault is active.

    The probes of its callers are left out.
    """
    return _independent(system.health_probes(is_disrupted=False))


def _independent(probes: Iterable[HealthProbe]) -> list[HealthProbe]:
    return [probe for probe in probes if not probe.dependent]
