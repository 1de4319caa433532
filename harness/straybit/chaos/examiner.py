"""The part of a target that can say why a fault has done harm."""

from __future__ import annotations

from typing import Protocol

from straybit.causes.records import Cause
from straybit.chaos.history.records import TrialHistory


class Examiner(Protocol):
    """Knows the containers that one fault has touched. A subclass overrides what it can answer.

    A trial calls `diagnose` and `find_obstacle` before it is judged, and these only read.
    """

    def diagnose(self) -> Cause | None:
        """Return what the fault has shown to be wrong with the set-up, which explains any harm."""
        return None

    def find_obstacle(self) -> Cause | None:
        """Return what would explain a service that does not work again."""
        return None

    def experiment(self, history: TrialHistory) -> Cause | None:
        """Try why a service has not worked again in a judged trial. That may repair the system.

        A result replaces that of `find_obstacle`. Raises BackendError, ProxyError and InvalidTrial.
        """
        return None
