"""A pause of all services in a group."""

from contextlib import ExitStack
from dataclasses import dataclass

from straybit.trial.fault import Fault

from straybit.chaos.site import FaultSite


@dataclass(frozen=True)
class Freeze:
    """Pause every service of `group`."""

    group: str

    def bind(self, site: FaultSite) -> Fault:
        """Return the fault for one trial."""
        return _GroupPause(self, site)


class _GroupPause(Fault):
    is_outage = True  # the recovery counts only if a probe has noticed the fault

    def __init__(self, freeze: Freeze, site: FaultSite) -> None:
        self.name = repr(freeze)
        self.services = tuple(sorted(site.groups[freeze.group]))
        self._machines = site.machines
        self._receipts: list[str] = []
        self._undo = ExitStack()

    def apply(self) -> None:
        with ExitStack() as undo:  # an error must leave nothing paused
            for service in self.services:
                self._machines.pause(service)
                undo.callback(self._machines.unpause, service)
                self._receipts.append(f"{service} is paused")
            self._undo = undo.pop_all()

    def receipts(self) -> list[str]:
        return self._receipts

    def revert(self) -> None:
        self._undo.close()
