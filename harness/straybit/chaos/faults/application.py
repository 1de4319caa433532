"""Faults after which the engine or compose starts the services, and not straybit."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
from typing_extensions import override

from straybit.backends.signals import is_stopping
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.power_loss import PowerCut
from straybit.chaos.maintenance import ApplicationChange, Machine
from straybit.chaos.site import Site
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError

STORES_LATE_S = 8.0
"""How much later than the other services the stores start after a reboot.

That is longer than the quick retries of most clients, and like the recovery of a small database.
"""
MAX_LATE_S = 600.0


class Reboot(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A power failure of the whole machine, at the end of the trial's block. It needs a copy.

    All services stop at once, and their volumes lose what was not synced.
    Then only those with a `restart` policy start, without regard for `depends_on`.
    The stores start `stores_late_s` seconds after the others, which counts as no outage.
    If no service has a policy, the test fails, and judges the data after `docker compose up`.
    """

    stores_late_s: float = STORES_LATE_S

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults that simulate a power failure and a reboot on the given cluster.

        Raises FlipIdError if the cluster cannot have them.
        """
        _require_delay(self, self.stores_late_s)
        machine = site.maintenance.reboot(repr(self), stores_late_s=self.stores_late_s)
        return [_Rebooted(self, machine)]


class OrderlyReboot(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A shutdown of the whole machine, at the end of the trial's block. It needs a copy.

    All services get their `stop_signal` at once, and their disks lose nothing.
    They start as after a `Reboot`, except that `on-failure` leaves one down that exited with 0.
    """

    stores_late_s: float = 0.0

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults that simulate an orderly reboot on the given cluster.

        Raises FlipIdError if the cluster cannot have them.
        """
        _require_delay(self, self.stores_late_s)
        machine = site.maintenance.orderly_reboot(repr(self), stores_late_s=self.stores_late_s)
        description = "an orderly reboot" if machine.comes_back else "a shutdown and `up`"
        return [ApplicationOutage(self, machine, description, is_race=True)]


def _require_delay(fault: Reboot | OrderlyReboot, late_s: object) -> None:
    if not (isinstance(late_s, int | float) and 0 <= late_s <= MAX_LATE_S):
        raise FlipIdError(f"{fault} takes 0 to {MAX_LATE_S:g} seconds, and hits all services")


class Update(msgspec.Struct, frozen=True, tag=True):
    """An update of one service by compose, at the end of the trial's block. It needs a copy.

    The service gets a new container on the same image, and another address unless it has a
    fixed one.
    """

    host: str

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults that give one service of the cluster a new container.

        Raises FlipIdError if the cluster cannot have them.
        """
        change = site.maintenance.update(self.host, repr(self))
        return [ApplicationOutage(self, change, f"the update of {self.host}")]


class ApplicationOutage(Fault):
    """A fault that stops services, and lets the container engine or compose start them again.

    The recovery time is measured from the moment when all services have been started.
    """

    halts = comes_last = needs_trial = needs_preparation = True

    def __init__(
        self, value: object, change: ApplicationChange, description: str, *, is_race: bool = False
    ) -> None:
        self.name = repr(value)
        self.description = description
        self.services = change.nodes
        self.is_outage = bool(change.nodes)  # an update may only change a job
        self.migrates = change.migrates
        self.is_race = is_race
        self.examiners = (change,)
        self._change = change
        self._receipts: list[str] = []
        self._is_down = False

    @override
    def prepare(self) -> None:
        self._change.prepare()

    def apply(self) -> None:
        """Begin the fault by stopping its services.

        If that fails, the next test gets a new copy of the application.
        """
        self._stop()
        self._is_down = True
        stopped = ", ".join(self.services)
        self._receipts.append(f"{stopped} stopped" if stopped else "compose created the jobs")

    def _stop(self) -> None:
        self._change.stop()

    @override
    def receipts(self) -> list[str]:
        return self._receipts

    @override
    def begin_revert(self) -> str:
        was_down, self._is_down = self._is_down, False
        return self._change.start() if was_down else ""

    def revert(self) -> None:
        """Start the services that the fault stopped, unless they have already been started.

        Usually, `begin_revert` has done that, but an error may have ended the trial before it.
        """
        if not is_stopping():
            self.begin_revert()

    @override
    def describe_effect(self) -> str:
        return self._change.describe_effect()

    @override
    def explain_doubt(self) -> str:
        return self._change.explain_doubt()

    @override
    def quote_log(self) -> str:
        return self._change.quote_log()

    @override
    def list_failed_jobs(self) -> Sequence[str]:
        return self._change.list_failed_jobs()


class _Rebooted(ApplicationOutage):
    is_slow_to_apply = True

    def __init__(self, value: Reboot, machine: Machine) -> None:
        start = "a reboot" if machine.comes_back else "`up`"
        super().__init__(value, machine, f"a power failure and {start}", is_race=True)
        self._cut = PowerCut(machine.disks, machine.holders)

    def aim(self, workloads: WorkloadSet) -> None:
        self._cut.workloads = workloads

    def _stop(self) -> None:
        self._cut.happen()
        self._receipts += self._cut.receipts.values()

    def describe_effect(self) -> str:
        harmed = (node for node, result in self._cut.results.items() if result.losses)
        return "; ".join(map(self._cut.describe, harmed))

    def explain_doubt(self) -> str:
        return self._cut.doubt if self._cut.workloads else ""
