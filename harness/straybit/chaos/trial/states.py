"""Compare the state of a system with its baseline. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import Damage, StateReading
from straybit.target import Late, State, Step


class Lacking(dict[str, object]):
    """The entries that a service should hold but lacks, reported in place of its full data.

    They count as lost unless the service gets them back.
    """


class Unreadable(dict[str, object]):
    """A placeholder for the state of a service whose data could not be read.

    `error` is what the service answered, if anything.
    """

    def __init__(self, error: str) -> None:
        super().__init__()
        self.error = error


def differences(baseline: State, current: State) -> Iterator[Damage]:
    """Yield every value in the services' state that differs from the state before the faults.

    Skip the services that are new, or whose state is not known.
    """
    for service, facts in current.items():
        expected = baseline.get(service)
        if facts is None or expected is None or facts == expected:
            continue
        if isinstance(facts, Late | Unreadable):
            continue
        if isinstance(facts, Lacking):
            for fact, value in facts.items():
                yield Damage(service, fact, str(value), is_missing=True)
            continue
        for fact in facts.keys() | expected.keys():
            value = facts.get(fact)
            was = expected.get(fact)
            if value != was:
                value_text = "nothing" if value is None else str(value)
                was_text = "" if was is None else str(was)
                yield Damage(service, str(fact), value_text, was_text)


def silent_services(baseline: State, current: State) -> tuple[str, ...]:
    """Return the services whose state is not known.

    Such a service does not answer, cannot be read, or is behind the others.
    """
    unknown = Late | Unreadable | None
    return tuple(service for service in baseline if isinstance(current.get(service), unknown))


def compare_states(
    baseline: State,
    current: State,
    *,
    stage: TrialStage = TrialStage.FAULT,
    at: float = 0.0,
    step: Step = None,
) -> StateReading:
    """Compare the services' state with that before the faults, and return the differences."""
    damages = sorted(differences(baseline, current))
    silent = silent_services(baseline, current)
    if not damages and not silent:
        return StateReading(stage=stage, at=at, step=step)
    return StateReading(
        stage=stage,
        at=at,
        step=step,
        wrong=tuple(damage for damage in damages if not damage.is_missing),
        missing=tuple(damage for damage in damages if damage.is_missing),
        silent=silent,
        lagging=tuple(service for service in silent if isinstance(current.get(service), Late)),
        errors={
            service: facts.error
            for service, facts in current.items()
            if isinstance(facts, Unreadable)
        },
    )
