"""Do to some nodes what `docker compose down` and `up` would."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.stops import kill_each, stop_gracefully
from straybit.targets.compose.maintenance.order import StartOrder
from straybit.targets.compose.maintenance.settings import changes_of_down
from straybit.targets.compose.maintenance.substitution import Substitution
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for


class ContainerRecreation(Substitution):
    """Replaces some nodes' containers at once, as `docker compose down` and `up` would.

    This implements `Recreation`.
    """

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], fault: str) -> None:
        super().__init__(system, nodes, fault)
        with self._explaining():
            for name in self._names:
                if self._service(name).get("volumes_from"):
                    raise VolumeRefusedError(f"{name} has `volumes_from`. Name its volumes instead")

    def _order(self) -> StartOrder:
        names = self._system.disks.in_start_order(self._names)
        return StartOrder(names, self._services.application.model["services"])

    def stop(self) -> None:
        """Create replacement containers for some nodes, and gracefully stop the old containers.

        They stop in the order that compose would use.
        """
        services = self._services
        with self._explaining():
            for name in self._names:
                self._create(name, changes_of_down(services.details[name], self._service(name)))
            for names in self._order().stops():
                stop_gracefully(services, names)

    def start(self) -> None:
        """Start the nodes' replacement containers in the order of `depends_on`, if not yet done."""
        if not self._staged:
            return
        with self._explaining():
            with DeferredSignals():  # no old container may run beside a new one
                kill_each(self._services, self._names)
                for name in self._names:
                    self._switch(name)
            order = self._order()
            for name in order.starts():
                for other in order.healthy_before(name):
                    self._await_healthcheck(other)
                self._services.start(name)

    def _await_healthcheck(self, name: str) -> None:
        """Wait until a container's `healthcheck` has a result.

        Unlike compose, this goes on after a failure, which the trial's probes then judge.
        """
        timeout_s = self._services.start_timeout_s
        with waiting_for(f"the `healthcheck` of {name}", timeout_s):
            LIVE.wait_until(partial(self._is_settled, name), timeout_s, every_s=START_POLL_S)

    def _is_settled(self, name: str) -> bool:
        state = self._services.inspect(name).state
        return not state.running or state.health.status != "starting"
