"""Do to some nodes what `docker compose down` and `up` would, until the cluster is restored.

A node without a volume needs no copy, since its data stays in its own, stopped container.
But no peer with such data may go on running: it could follow an empty substitute, and lose it.
And no peer may be rolled back, since its volume would then be older than that data.
None of this concerns a copy of the application, which is discarded afterwards.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.succession import SUBSTITUTES
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.scope import explain_exposure, replica_sets
from straybit.targets.compose.disks.stops import kill_each, stop_gracefully
from straybit.targets.compose.maintenance.order import StartOrder
from straybit.targets.compose.maintenance.settings import changes_of_down
from straybit.targets.compose.maintenance.substitution import Substitution
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for


class ContainerRecreation(Substitution):
    """See `Recreation`."""

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], fault: str) -> None:
        self._disks = system.disks
        if system.backend.services.copy is not None:
            super().__init__(system, nodes, fault, protected=())
            with self._explaining():
                self._require_known_volumes()
            return

        names = system.backend.containers_of(*nodes)
        with explaining(fault):
            scope = self._disks.finder.current()
        with_mounts = scope.with_mounted_data(*names)
        super().__init__(system, nodes, fault, protected=with_mounts)

        needed = scope.dependencies.of(names)
        cluster = [name for name in self._services.names if service_of(name) in needed]
        with self._explaining():
            self._require_known_volumes()
            self._require_safe_layers(cluster, with_mounts)
            if not with_mounts:
                self._require_discardable()

    def _require_known_volumes(self) -> None:
        for name in self._names:
            if self._service(name).get("volumes_from"):
                raise VolumeRefusedError(f"{name} has `volumes_from`. Name its volumes instead")

    def _require_safe_layers(self, cluster: Collection[str], with_mounts: Collection[str]) -> None:
        details = self._services.details
        own = [name for name in cluster if SUBSTITUTES not in details[name].config.labels]
        in_layer = self._disks.finder.unmounted_data(own)
        if in_layer and (rolled_back := set(with_mounts).difference(in_layer)):
            name, (folder, *_) = min(in_layer.items())
            raise VolumeRefusedError(
                self._disks.missing_volume(name)
                or f"{name} keeps data in {folder.path}, which is in no volume, and so cannot be "
                f"rolled back with {min(rolled_back)}. Write `add_volumes: {{{service_of(name)}: "
                f"[{folder.point}]}}` in x-straybit, and let straybit create the containers"
            )
        running = set(own).difference(self._names)
        if running and (in_layer or not with_mounts):
            raise VolumeRefusedError(
                f"{min(running)} would go on running beside empty nodes, and data outside volumes "
                "cannot be restored. Name it, too"
            )

    def _require_discardable(self) -> None:
        """Private disks have the same two rules."""
        for name in self._names:
            for exposed in self._disks.writable_own_files(name):
                raise VolumeRefusedError(explain_exposure(exposed))

        description = self._services.description
        services = set(map(service_of, self._names))
        with_data = services & set[str]().union(*replica_sets(description)) or services
        if unlisted := with_data.difference(
            self._disks.created.temporary_services, description.may_restore
        ):
            listed = ", ".join(sorted(unlisted.union(description.may_restore)))
            raise VolumeRefusedError(
                f"straybit did not create {min(unlisted)}, and discards whatever anybody writes to "
                f"its new container. Allow that with `may_restore: [{listed}]` in x-straybit"
            )

    def _order(self) -> StartOrder:
        names = self._disks.in_start_order(self._names)
        return StartOrder(names, self._services.application.model["services"])

    def stop(self) -> None:
        """See Recreation."""
        services = self._services
        with self._explaining():
            self._disks.set_aside(self._names)
            for name in self._names:
                self._create(name, changes_of_down(services.details[name], self._service(name)))
            for names in self._order().stops():
                stop_gracefully(services, names)

    def start(self) -> None:
        """See Recreation."""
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
        """Unlike compose, this goes on after a failure, which the trial's probes then judge."""
        timeout_s = self._services.start_timeout_s
        with waiting_for(f"the `healthcheck` of {name}", timeout_s):
            LIVE.wait_until(partial(self._is_settled, name), timeout_s, every_s=START_POLL_S)

    def _is_settled(self, name: str) -> bool:
        state = self._services.inspect(name).state
        return not state.running or state.health.status != "starting"
