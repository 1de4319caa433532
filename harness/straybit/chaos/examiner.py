"""The part of a target that can say why a fault has done harm."""

from __future__ import annotations

from typing import Protocol

from straybit.causes.records import Cause
from straybit.chaos.history.records import TrialHistory


class Examiner(Protocol):
    """An object that diagnoses why a fault did harm, by examining the containers that it hit.

    A subclass overrides the methods that it can answer.

    A trial calls `diagnose` and `find_obstacle` before it is judged, and these change nothing.
    """

    def diagnose(self) -> Cause | None:
        """Return a configuration flaw that a fault revealed and that explains any harm."""
        return None

    def find_obstacle(self) -> Cause | None:
        """Return a likely reason why a service has not recovered from a fault, or None."""
        return None

    def experiment(self, history: TrialHistory) -> Cause | None:
        """Experiment on the system to find why a service did not recover in a finished trial.

        This may repair the system. A result replaces that of `find_obstacle`.
        Raises BackendError, ProxyError and InvalidTrial.
        """
        return None
