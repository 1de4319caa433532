"""The part of a target that can say why a fault has done harm."""

from __future__ import annotations

from typing import Protocol

from straybit.causes.records import Cause
from straybit.chaos.history.records import TrialHistory


class Examiner(Protocol):
    """An object that finds causes of harm in the containers that one fault touched.

    A subclass overrides what it can answer.

    A trial calls `diagnose` and `find_obstacle` before it is judged, and these only read.
    """

    def diagnose(self) -> Cause | None:
        """Return a flaw in the set-up that the fault revealed, and that explains any harm."""
        return None

    def find_obstacle(self) -> Cause | None:
        """Return a likely reason why a service does not work again, or None."""
        return None

    def experiment(self, history: TrialHistory) -> Cause | None:
        """Experiment to find why a service did not recover, after the trial is judged.

        This may repair the system. A result replaces that of `find_obstacle`. Raises BackendError,
        ProxyError and InvalidTrial.
        """
        return None
