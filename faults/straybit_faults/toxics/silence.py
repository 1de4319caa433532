"""`silence`: makes the open connections go silent, while new ones work."""

from __future__ import annotations

from straybit_faults.toxics.base import Stage
from straybit_faults.toxics.sweep import Sweep


class _SilenceStage(Stage["Silence"]):
    def release(self) -> None:
        if self.line.number < self.armed.since:
            self.line.later(self.line.reset)


class Silence(Sweep, kw_only=True):
    """Has no attributes. The server sees its end closed, and the caller hears nothing.

    Removing the toxic resets these connections.
    """

    stage = _SilenceStage
