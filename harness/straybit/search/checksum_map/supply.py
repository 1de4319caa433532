"""Keep a cluster running for the rounds, and replace it when it is damaged."""

from __future__ import annotations

from contextlib import ExitStack, closing, suppress

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import find_engine
from straybit.chaos.cluster import Cluster, restore_volumes, with_workload
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.trials import Trials
from straybit.search.checksum_map.roles import find_roles
from straybit.targets.announce import announce
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.compose.target import Compose, start_compose

BUDGETS = {"detected": 5.0, "recovered": 15.0}
HOW_TO_RENEW = (
    "Remove the containers and their volumes, so that straybit can make its own, "
    "or add `may_restore` to x-straybit."
)


class SpoiledClusterError(TargetError):
    """Raised if no later round could be trusted."""


class ClusterSupply:
    """The cluster of a compose file. Methods raise TargetError and BackendError.

    One that straybit has created is made again. The user's own is only reset with their `reset`,
    and rolled back where `may_restore` allows it.
    """

    system: ComposeSystem
    cluster: Cluster

    def __init__(self, file: str) -> None:
        with closing(find_engine()) as engine:
            model = Application(engine, [file]).model
        self._description = description = description_in(model, Description())
        if not (
            description.describes_cluster
            or description.traffic
            or description.state
            or description.has_store
        ):
            raise TargetError(
                f"{file} has no x-straybit that describes its nodes. "
                f"Name the straybit.yaml that `straybit init --file {file}` writes."
            )
        self.roles = find_roles(model, description.groups)
        self._file = file
        self._running = ExitStack()
        self._restorable: list[str] = []
        self.has_had_flips = False

    def start(self) -> None:
        """Attach to the cluster, and start it first if it is not running."""
        system = self._running.enter_context(
            start_compose(Compose(self._file), 0, more_groups=self.roles.implied)
        )
        self.system = system
        system.trials = Trials(system, budgets=BUDGETS)
        self.cluster = cluster_of(system)
        self._running.enter_context(with_workload(self.cluster, is_test=False))
        self._baseline = system.backend.services.baseline_states
        if self.is_own:
            self._running.callback(self._abandon_volumes)
        else:
            self._restorable = self._find_restorable()
            self._running.callback(self._roll_back)
            self._save_volumes()

    def close(self) -> None:
        """Detach, and remove or restore what may be."""
        self._running.close()

    @property
    def is_own(self) -> bool:
        """Whether straybit has created all containers and volumes."""
        return self.system.disks.are_temporary

    @property
    def can_renew(self) -> bool:
        """Whether there is a way to remove damage."""
        return bool(self.is_own or self._restorable or self._description.reset)

    def describe_damage(self) -> str:
        """Say what will become of the damage."""
        if self.is_own:
            return "straybit has created this cluster, and removes it at the end."
        if self._restorable:
            return f"To undo that, straybit rolls back and restarts {', '.join(self._restorable)}."
        if self._description.reset:
            return "To undo that, straybit runs `reset`. Any damage that it leaves will stay."
        return f"Wrong values will stay in your containers. {HOW_TO_RENEW}"

    def renew(self) -> None:
        """Get a cluster without damage. Raises SpoiledClusterError if that is impossible."""
        if self.is_own:
            announce("Creating the cluster again, to remove the damage.")
            self.close()
            self.start()
            return
        if not self.can_renew:
            raise SpoiledClusterError("a flip has left damage that straybit may not remove")
        self._roll_back()
        self.system.backend.services.baseline_states = self._baseline
        if not self.system.renew():
            raise SpoiledClusterError("a flip has left damage that straybit could not remove")
        self._save_volumes()

    def undo_bit_rot(self) -> None:
        """Put back the volumes, and wait for their nodes; or replace a copy."""
        restore_volumes(self.cluster)
        if self.system.disks.is_spent:
            self.renew()
        self._save_volumes()

    def accept_known_damage(self) -> bool:
        """Stop comparing the lines that are wrong now, unless a new cluster can be made."""
        if not any(self.system.state().values()):
            return True
        if self.is_own:
            return False
        services = self.system.backend.services
        self.system.remember_damage()
        with suppress(BackendError):  # the next trial will not find the cluster steady
            services.baseline_states = {
                name: baseline.tolerating(services.read_state(name))
                for name, baseline in services.baseline_states.items()
            }
        return True

    def _find_restorable(self) -> list[str]:
        """Return the containers of `may_restore`, provided that they hold all known data."""
        description = self._description
        services = self.system.backend.services
        covers_data = {*description.state, *description.read, *description.driven} <= set(
            description.may_restore
        )
        if not covers_data or not all(map(services.may_restart, description.may_restore)):
            return []
        try:
            if self.system.disks.with_volumes():
                self.system.disks.require_all_restorable()
        except VolumeRefusedError:
            return []
        return [name for name in services.names if service_of(name) in description.may_restore]

    def _abandon_volumes(self) -> None:
        """Spare the restore of volumes that are about to be removed."""
        self.system.disks.is_damaged = False

    def _save_volumes(self) -> None:
        if self._restorable and self.system.disks.with_volumes():
            self.system.disks.save()

    def _roll_back(self) -> None:
        """Stop all nodes at once, so that none gets a wrong value back from another."""
        if not (self._restorable and self.has_had_flips):
            return
        self.has_had_flips = False
        system = self.system
        services = system.backend.services
        with_volumes = system.disks.with_volumes()
        others = [name for name in self._restorable if name not in with_volumes]
        for name in others:
            services.kill(name)
        try:
            system.disks.is_damaged = True
            restore_volumes(self.cluster)
        finally:
            services.start_together(others)
