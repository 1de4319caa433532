"""Keep a cluster running for the rounds, and replace it when it is damaged."""

from __future__ import annotations

from contextlib import ExitStack, closing, suppress

from straybit.backends import BackendError
from straybit.backends.containers.engine import find_engine
from straybit.chaos.cluster import Cluster, release_disks, with_workload
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.trials import Trials
from straybit.search.checksum_map.roles import find_roles
from straybit.targets.announce import announce
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.compose.target import Compose, start_compose

BUDGETS = {"detected": 5.0, "recovered": 15.0}
HOW_TO_RENEW = "To test a copy, which straybit can replace, remove `copy: false` from x-straybit."


class SpoiledClusterError(TargetError):
    """Raised if no later round could be trusted."""


class ClusterSupply:
    """The cluster of a compose file. Methods raise TargetError and BackendError.

    A copy is made again, and so is a cluster that straybit has created.
    The user's own is only reset with their `reset`.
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
        self._copies = CopyStarters()

    def start(self) -> None:
        """Start a copy of the cluster, or with `copy: false` attach to the cluster itself."""
        system = self._running.enter_context(
            start_compose(
                Compose(self._file), 0, more_groups=self.roles.implied, copies=self._copies
            )
        )
        self.system = system
        system.trials = Trials(system, budgets=BUDGETS)
        self.cluster = cluster_of(system)
        self._running.enter_context(with_workload(self.cluster, is_test=False))
        self._baseline = system.backend.services.baseline_states

    def close(self) -> None:
        """Detach, and remove what straybit has created."""
        with closing(self._copies):
            self._running.close()

    @property
    def is_own(self) -> bool:
        """Whether straybit has created all containers and volumes."""
        return self.system.is_temporary

    @property
    def can_renew(self) -> bool:
        """Whether there is a way to remove damage."""
        return bool(self.is_own or self._description.reset)

    def describe_damage(self) -> str:
        """Say what will become of the damage."""
        if self.is_own:
            return "straybit has created this cluster, and removes it at the end."
        if self._description.reset:
            return "To undo that, straybit runs `reset`. Any damage that it leaves will stay."
        return f"Wrong values will stay in your containers. {HOW_TO_RENEW}"

    def renew(self) -> None:
        """Get a cluster without damage. Raises SpoiledClusterError if that is impossible."""
        if self.is_own:
            announce("Creating the cluster again, to remove the damage.")
            self._running.close()
            self.start()
            return
        if not self.can_renew:
            raise SpoiledClusterError("a flip has left damage that straybit may not remove")
        self.system.backend.services.baseline_states = self._baseline
        if not self.system.renew():
            raise SpoiledClusterError("a flip has left damage that straybit could not remove")

    def undo_bit_rot(self) -> None:
        """Replace the copy, if a file of it was damaged."""
        release_disks(self.cluster)
        if self.system.is_spent:
            self.renew()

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
