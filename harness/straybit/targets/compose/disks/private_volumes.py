"""Move running nodes to private disks, and back to their own volumes."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import closing

from straybit.backends import BackendError
from straybit.backends.containers.covers import Covers
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian
from straybit.stores.roles import match_roles
from straybit.targets.announce import announce
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import stops
from straybit.targets.compose.disks.private_disks import PrivateDisks, needs_of
from straybit_faults.disk.private.protocol import DiskNeeds


class PrivateVolumes:
    """Copies of volumes, on which their `users` run from `begin` to `restore`.

    The users start in the given order. Raises VolumeRefusedError and BackendError.
    """

    def __init__(
        self,
        containers: ComposeServices,
        names: Collection[str],
        *,
        users: Sequence[str],
        image: str,
        guardian: Guardian,
        created: CreatedVolumes,
    ) -> None:
        self.names = names
        self.users = users
        self._containers = containers
        application = containers.application
        restarted = containers.engine_names(containers.with_guests(users))
        covers = Covers(image, tuple(sorted(names)), restarted)
        may_link = created.names.issuperset(names)
        self.disks = PrivateDisks(
            application.engine,
            guardian,
            application.project,
            covers,
            may_link=may_link,
            needs=dict(_find_needs(containers, users)),
        )

    def begin(self) -> None:
        """Restart the users on the copies. They may not be ready yet on return."""
        announce(
            f"Restarting {', '.join(sorted(self.users))} on copies of their volumes. "
            "One container gets SYS_ADMIN and loop devices for that."
        )
        stops.stop_gracefully(self._containers, self.users)
        self.disks.cover()
        self._containers.start_together(self.users)

    def restore(self) -> None:
        """Kill the users, and discard the copies. The caller starts them again."""
        announce(f"Restoring the volumes of {', '.join(sorted(self.users))}.")
        try:
            with closing(self.disks.agent):
                stops.kill_each(self._containers, self.users if self.disks.may_cover else ())
            self.disks.remove()
        except BackendError as error:
            message = f"The volumes were not restored: {error}. Run `straybit sweep` afterwards."
            raise EngineError(message) from None


def _find_needs(services: ComposeServices, users: Sequence[str]) -> Iterator[tuple[str, DiskNeeds]]:
    for name in users:
        for match in match_roles(services.processes.get(name, ())):
            for volume in services.details[name].volumes if match.role.files else ():
                yield volume, needs_of(match.store)
