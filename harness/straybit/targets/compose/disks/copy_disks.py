"""Prepare a copy's volumes for disk faults. A damaged copy is replaced before the next test."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, suppress
from dataclasses import dataclass
from ipaddress import ip_address

from straybit.backends import BackendError
from straybit.backends.containers.guardian import Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError, agent_labels
from straybit.targets.compose.disks.data_volumes import DataVolumes, find_data_volumes
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.volumes import refuse_other_users, volumes_in
from straybit_faults.disk import protocol
from straybit_faults.disk.private.protocol import ListFull, MeasureCapacity
from straybit_faults.disk.protocol import NodeMounts, StoredFile

SavePoints = Callable[[], Mapping[str, str]]
"""A function that returns the mount point to which each store's node saves when it stops."""

_SUBSTITUTES_UNDO = "substitutes"
_ONE_KIND = "one test cannot have both BitRot and a fault of whole disks. Split it"


@dataclass(frozen=True, kw_only=True)
class CopyVolumes:
    """The Docker volumes of a copy of the application, and the private disks that hold them.

    `names` has all volumes, and `folders` those that stand in for folders of the original.
    `private` has the disks on which the copy has started, or else the reason why it has none.
    """

    names: frozenset[str]
    folders: frozenset[str]
    private: PrivateDisks | str


class CopyDisks:
    """Prepares and performs the disk faults on a copy's volumes. Nothing else may damage them.

    Methods raise VolumeRefusedError and BackendError.
    """

    def __init__(
        self,
        services: ComposeServices,
        image: str,
        *,
        guardian: Guardian,
        volumes: CopyVolumes,
        save_points: SavePoints,
    ) -> None:
        self._services = services
        self._application = services.application
        self.image = image
        self.guardian = guardian
        self.volumes = volumes
        self.save_points = save_points
        self.cut_numbers = itertools.count()
        self.is_damaged = False
        """Whether a fault has changed the copy's files or containers."""
        self.has_disaster = False
        self.is_spent = False
        """Whether the next test needs another copy."""
        self.agents = ExitStack()
        """An exit stack that stops the other helper containers which a test has started."""
        self._start_order: Sequence[str] = []
        self._run_without_disks = f"{self._application.run_label}-substitutes"
        self._latest: tuple[list[str], DataVolumes] | None = None
        self._rot_agent: AgentContainer | None = None
        self._targets: Collection[str] | None = None
        """The volumes that this test can damage; None before its first fault of a disk."""
        services.limits.watch_also(self._describe_full_disks)

    # -- where the data is -------------------------------------------------------------------------

    def find_data(self) -> DataVolumes:
        """Return the volumes that hold each container's data.

        The result is cached until the test ends, or a container is replaced.
        """
        services = self._services
        ids = list(map(services.id_of, services.names))
        if self._latest is None or self._latest[0] != ids:
            data = find_data_volumes(
                services, self.volumes.folders, image=self.image, save_points=self.save_points()
            )
            self._latest = ids, data
        return self._latest[1]

    def nodes(self) -> Mapping[str, NodeMounts]:
        """Return the mounts of each of the copy's containers that keeps data in a volume."""
        return self.find_data().mounts

    def users_of(self, names: Collection[str]) -> list[str]:
        """Return the containers that mount any of these volumes, even if only to read it."""
        details = self._services.details
        return [
            name
            for name in self._services.names
            if any(mount.name in names for mount in details[name].mounts)
        ]

    def reading(self, names: Iterable[str]) -> AbstractContextManager[AgentContainer]:
        """Start a helper container with read-only access to the given volumes."""
        return closing(AgentContainer(self.image, names, labels=agent_labels(self._application)))

    def files_with(self, data: bytes, *, since: float = 0.0) -> dict[str, list[StoredFile]]:
        """Search each node's volumes for the given bytes, and return the files that have them.

        This changes nothing. `since` is a Unix time on the engine's clock. Files that were last
        changed earlier are skipped.
        """
        nodes = self.nodes()
        with self.reading(volumes_in(*nodes.values())) as agent:
            return {
                name: agent.ask(protocol.FindFiles(mounts, data, since), list[StoredFile])
                for name, mounts in nodes.items()
            }

    def matches_in(self, names: Collection[str], pattern: str) -> set[str]:
        """Return the matches of a regular expression in the files of volumes. This only reads."""
        if not names:
            return set()
        request = protocol.FindMatches({f"/{name}": name for name in names}, pattern)
        with self.reading(names) as agent:
            return agent.ask(request, set[str])

    # -- before a fault ----------------------------------------------------------------------------

    @property
    def has_had_fault(self) -> bool:
        """Whether the current test has begun a fault that alters the copy's disks or containers."""
        return self._targets is not None or self.is_damaged

    def require_volumes(self, *names: str) -> None:
        """Raise VolumeRefusedError unless a disk fault can reach the given containers' data."""
        if self.has_disaster:
            raise VolumeRefusedError("a test with a Disaster has no other fault of disks. Split it")
        data = self.find_data()
        if reason := data.describe_unreachable(names):
            raise VolumeRefusedError(reason)
        for name in names:
            if name not in data.mounts:
                raise VolumeRefusedError(
                    f"{name} has no writable volume, and faults of disks need one. Give it a volume"
                )
        if self._targets is not None:
            self._require_among(self._targets)
        application = self._application
        refuse_other_users(
            application.engine, application.project, volumes_in(*data.mounts.values())
        )

    def _require_among(self, targets: Collection[str]) -> None:
        for name, mounts in self.nodes().items():
            if not volumes_in(mounts).issubset(targets):
                raise VolumeRefusedError(f"{name} has a new volume. Use a test of its own")

    def prepare_rot(self) -> None:
        """Prepare the copy for bit rot, by starting the helper container that damages files."""
        if self._rot_agent is None and self._targets is not None:
            raise VolumeRefusedError(_ONE_KIND)
        self.require_volumes()
        if self._rot_agent is None:
            self._note_start_order()
            self._targets = volumes_in(*self.nodes().values())
            labels = agent_labels(self._application)
            self._rot_agent = AgentContainer(
                self.image, self._targets, may_write=True, labels=labels
            )

    def prepare_whole_disks(self) -> None:
        """Prepare the copy for a fault of whole disks, such as a power failure or a full disk.

        This is refused after bit rot, whose helper container would keep a disk mounted.
        """
        if self._rot_agent is not None:
            raise VolumeRefusedError(_ONE_KIND)
        covered = self.private.covers.volumes
        self.require_volumes()
        self._require_among(covered)
        if self._targets is None:
            self._note_start_order()
            self._targets = covered
            self.is_damaged = True

    def prepare_new_containers(self) -> None:
        """Prepare the copy for a fault that replaces, adds or removes containers."""
        self._note_start_order()
        self.guardian.set_undo(_SUBSTITUTES_UNDO, [Removal(self._run_without_disks)])
        self.is_damaged = True

    def _note_start_order(self) -> None:
        """Record the order of the containers' IP addresses, to start them again in that order.

        The engine gives out the lowest free address, and peers may remember the old ones.
        """
        self._start_order = sorted(self._services.names, key=self._addresses)

    def _addresses(self, name: str) -> list[int]:
        container = self._application.inspect(self._services.id_of(name))
        addresses = container.addresses if container else ()
        return sorted(int(ip_address(address)) for address in addresses)

    # -- during and after the faults ---------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """The copy's private disks. Raises VolumeRefusedError if the engine has allowed none."""
        if isinstance(self.volumes.private, str):
            raise VolumeRefusedError(self.volumes.private)
        return self.volumes.private

    @property
    def labels(self) -> Mapping[str, str]:
        """The Docker labels for a container that a fault creates, so that cleanup removes it.

        A volume cannot be taken off its private disk while a container uses it.
        """
        if isinstance(self.volumes.private, str):
            return {RUN: self._run_without_disks, OWNER: this_owner()}
        return self.private.labels

    @property
    def agent(self) -> AgentContainer:
        """The helper container that damages files for bit rot."""
        assert self._rot_agent is not None, "`prepare_rot` has been called"
        return self._rot_agent

    def damage(self, request: protocol.DamageFile) -> protocol.DamagedFile:
        """Damage a file in a node's volume, as bit rot would.

        Call `prepare_rot` first, and stop or pause the file's node.
        """
        was_damaged = self.is_damaged
        self.is_damaged = True
        try:
            return self.agent.ask(request, protocol.DamagedFile)
        except VolumeRefusedError:
            self.is_damaged = was_damaged
            raise

    def start(self, names: Collection[str]) -> None:
        """Start the given exited containers, in the order of their earlier IP addresses."""
        self._services.start_together(self.in_start_order(names))

    def in_start_order(self, names: Collection[str]) -> list[str]:
        """Return containers in the order to start them, so that they get their old IP addresses.

        That is the order of their addresses before the first fault, if there has been one.
        """
        ranks = {name: rank for rank, name in enumerate(self._start_order)}
        return sorted(set(names), key=lambda name: ranks.get(name, len(ranks)))

    def note_damage(self) -> None:
        """Note that a fault changes the copy's files or containers, so no later test may use it."""
        self.is_damaged = True

    def accept_state(self) -> None:
        """Mark the copy as reusable by later tests, after a trial that left its data intact."""
        self.is_damaged = False

    def release(self) -> None:
        """Stop a test's helper containers, and note whether the next test needs a new copy."""
        self.is_spent |= self.is_damaged
        self._latest = None  # the nodes may begin to use another folder
        self._targets = None
        with DeferredSignals():
            self.agents.close()
            agent, self._rot_agent = self._rot_agent, None
            if agent is not None:
                agent.close()

    # -- room --------------------------------------------------------------------------------------

    def measure_capacity(self) -> int:
        """Return how many bytes the copy's private disks can take up on the engine's own disk."""
        if isinstance(self.volumes.private, str):
            return 0
        return self.private.agent.ask(MeasureCapacity(), int)

    def _describe_full_disks(self) -> Iterator[str]:
        """Yield a warning for each private disk that is full, although no fault has filled it.

        The user's own disk would have had more room.
        """
        private = self.volumes.private
        if isinstance(private, PrivateDisks) and private.agent.is_running:
            with suppress(BackendError, VolumeRefusedError):  # the next fault reports that
                for volume in private.agent.ask(ListFull(), list[str]):
                    users = ", ".join(self.users_of([volume])) or "a job"
                    yield f"the private disk of {users} is full, although no fault has filled it"
