"""Tell a user what to do about harm, and let a test accept some kinds of it."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from weakref import WeakKeyDictionary

from straybit.causes.records import Advice
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.risks import find_risks
from straybit.chaos.errors import TrialFailed, UnknownCheckError
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import InstrumentedSystem
from straybit.target import System
from straybit_faults.names import suggest_alternatives


@dataclass(frozen=True)
class _Evidence:
    history: TrialHistory
    limit_s: float | None


_EVIDENCE: WeakKeyDictionary[TrialFailed, _Evidence] = WeakKeyDictionary()


def blame_harm(
    failure: TrialFailed, history: TrialHistory, *, limit_s: float | None = None
) -> TrialFailed:
    """Mark a test failure as caused by harm in a trial, such as lost data, and return it.

    Only marked failures can be accepted with `accept_risk`; a broken promise, for example, cannot.
    `limit_s` is the time limit for the recovery.
    """
    _EVIDENCE[failure] = _Evidence(history, limit_s)
    return failure


def risks_behind(failure: TrialFailed) -> list[Risk]:
    """Return the kinds of harm, such as lost writes, that caused a test failure.

    The list is empty for a trial that has not run to its end, since it may have had more.
    """
    evidence = _EVIDENCE.get(failure)
    if evidence is None or evidence.history.ended is None:
        return []
    return find_risks(TrialFindings(evidence.history), evidence.limit_s)


def history_behind(failure: TrialFailed) -> TrialHistory:
    """Return the recorded history of the trial whose harm made a test fail."""
    return _EVIDENCE[failure].history


def parse_risks(names: Iterable[str]) -> Iterator[Risk]:
    """Yield the `Risk` for each name that a test has given, such as `lost writes`.

    Raises UnknownCheckError.
    """
    known = list(map(str, Risk))
    for name in names:
        if name not in known:
            suggestion = suggest_alternatives(str(name), known, "there are")
            raise UnknownCheckError(f"there is no risk {name!r}; {suggestion}")
        yield Risk(name)


def is_accepted(failure: TrialFailed, accepted: Collection[Risk]) -> bool:
    """Return whether a test failure was caused only by kinds of harm that the test accepts."""
    risks = risks_behind(failure) if accepted else []
    return bool(risks) and all(risk in accepted for risk in risks)


def unaccepted_risks(failure: TrialFailed, accepted: Collection[Risk]) -> list[Risk]:
    """Return the kinds of harm behind a failure that its test does not accept."""
    return [risk for risk in risks_behind(failure) if risk not in accepted]


def advise(failure: TrialFailed, system: System, accepted: Collection[Risk]) -> Iterator[Advice]:
    """Yield advice for a test failure: the causes of its harm, and how to accept that risk."""
    if not (new := unaccepted_risks(failure, accepted)):
        return
    if accepted:
        yield f"This is worse than what the test accepts: {', '.join(new)}."
    if isinstance(system, InstrumentedSystem):
        yield from system.explain_risks(history_behind(failure), new)
    has_late_writes = any(layout.late for layout in history_behind(failure).workloads)
    if Risk.LATE_RECOVERY in new and not has_late_writes:
        yield "If that is fast enough, raise `within_s`, or `recovered` in straybit_budgets."
    names = ", ".join(json.dumps(risk) for risk in Risk if risk in new or risk in accepted)
    yield "To accept this, and still fail on any other harm, begin the test with:"
    yield f"    cluster.accept_risk({names})"
