"""The volumes of all nodes of a running application, which are saved and restored together."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from ipaddress import ip_address

from tenacity import retry, retry_if_exception_type, stop_after_attempt

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import Covers
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.threads import DeferredSignals
from straybit.targets.announce import announce
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.containers.ownership import CreatedVolumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks import volumes
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.snapshot import VolumeSnapshot
from straybit_faults.disk import protocol
from straybit_faults.disk.protocol import NodeMounts, StoredFile

PAUSE_ATTEMPTS = 3
"""On a busy machine, the engine may be "unable to freeze" a container."""
DEFAULT_GRACE_S = 10
MAX_STOPS_AT_ONCE = 8
_UNDO_KEY = "disks"
_ONE_KIND = "one test cannot have both BitRot and a fault of whole disks. Split it"


class ClusterDisks:
    """Saves and restores the volumes. Methods raise VolumeRefusedError and BackendError."""

    def __init__(
        self, services: ComposeServices, image: str, *, guardian: Guardian, created: CreatedVolumes
    ) -> None:
        self._services = services
        self._application = services.application
        self._image = image
        self._guardian = guardian
        self._created = created
        self._snapshot: VolumeSnapshot | None = None
        self._agent: AgentContainer | None = None
        self._private: PrivateDisks | None = None
        self.cut_numbers = itertools.count()
        self._start_order: list[str] = []
        self.is_damaged = False

    @property
    def are_temporary(self) -> bool:
        """Whether straybit has created all containers and volumes, and removes them at the end."""
        return self._created.are_temporary

    def may_keep_data(self) -> bool:
        """Return whether anything that the nodes store can outlive this run."""
        services = self._services
        if not self.are_temporary or services.hints.may_damage:
            return True
        containers = {name: services.inspect(name) for name in services.names}
        try:
            volumes.refuse_foreign_mounts(self._application, containers)
        except VolumeRefusedError:
            return True
        return False

    def nodes(self) -> dict[str, NodeMounts]:
        """Return the mounts of each container that can write to a volume."""
        services = self._services
        mounts = {name: volumes.mounts_of(services.inspect(name)) for name in services.names}
        return {name: mounts[name] for name in mounts if volumes.volumes_in(mounts[name])}

    def files_with(self, data: bytes) -> dict[str, list[StoredFile]]:
        """Return the files of each node that contain these bytes. This only reads."""
        nodes = self.nodes()
        names = volumes.volumes_in(*nodes.values())
        with closing(AgentContainer(self._image, names, labels=self._labels())) as agent:
            return {
                name: agent.ask(protocol.FindFiles(mounts, data), list[StoredFile])
                for name, mounts in nodes.items()
            }

    def require_restorable(self, *damaged: str) -> None:
        """Refuse unless the whole cluster can be put back after damage to these containers."""
        self.require_possible(*damaged)
        if reason := self.missing_permission():
            raise VolumeRefusedError(reason)

    def missing_permission(self) -> str:
        """Return what the user has yet to allow for a restore, or an empty string."""
        return volumes.describe_missing_permission(
            self.nodes(), created=self._created.names, may_restore=self._services.hints.may_restore
        )

    def require_possible(self, *damaged: str) -> None:
        """Like `require_restorable`, but take the user's permission for granted."""
        services = self._services
        application = self._application
        containers = {name: services.inspect(name) for name in services.names}
        volumes.refuse_foreign_mounts(application, containers)
        nodes = self.nodes()
        for name in (*damaged, *self._peers_of(nodes)):
            if name not in nodes:
                raise VolumeRefusedError(
                    f"{name} has no writable volume, and straybit neither damages nor restores "
                    "a container's own layer. Give it a volume for its data"
                )
        names = volumes.volumes_in(*nodes.values())
        volumes.refuse_other_users(application.engine, application.project, names)
        for name in nodes:
            self._require_stoppable(name)

    def _require_stoppable(self, name: str) -> None:
        if refusal := self._services.stop_refusal(service_of(name)):
            raise VolumeRefusedError(
                f"a restore has to stop {name}, but {refusal.reason}. {refusal.advice}"
            )

    def _peers_of(self, nodes: Iterable[str]) -> list[str]:
        """Return the containers whose data is printed by the same command as that of a node."""
        hints = self._services.hints
        peers = []
        for commands in (hints.read, hints.get, hints.state):
            of_nodes = {commands.get(service_of(node)) for node in nodes} - {None}
            for name in self._services.names:
                if commands.get(service_of(name)) in of_nodes:
                    peers.append(name)
        return peers

    def users_of(self, names: Collection[str]) -> list[str]:
        """Return the containers that mount any of these volumes, even if only to read it."""
        details = self._services.details
        return [
            name
            for name in self._services.names
            if any(mount.name in names for mount in details[name].mounts)
        ]

    # -- private disks -----------------------------------------------------------------------------

    @property
    def private(self) -> PrivateDisks:
        """The disks, which exist from `make_private` to `restore`."""
        if self._private is None:
            raise EngineError("the volumes have been restored already")
        return self._private

    def make_private(self) -> bool:
        """Restart all nodes on copies of their volumes. Return False if that was done before."""
        if self._snapshot is not None:
            raise VolumeRefusedError(_ONE_KIND)
        if self._private is not None:
            self._require_saved(self._private.covers.volumes)
            return False
        self.require_restorable()
        services, application = self._services, self._application
        names = volumes.volumes_in(*self.nodes().values())
        users = sorted(self.users_of(names), key=self._addresses)
        self._require_restartable(users)
        restarted = services.engine_names(services.with_guests(users))
        covers = Covers(self._image, tuple(sorted(names)), restarted)
        with DeferredSignals(), ExitStack() as on_error:
            may_link = names <= self._created.names
            self._private = PrivateDisks(
                application.engine, self._guardian, application.project, covers, may_link=may_link
            )
            self._start_order = users
            self.is_damaged = True
            on_error.callback(self.restore)
            announce(
                f"Restarting {', '.join(sorted(users))} on copies of their volumes. "
                "One container gets SYS_ADMIN and loop devices for that."
            )
            self._stop_gracefully(users)
            self._private.cover()
            self.start(users)
            on_error.pop_all()
        return True

    def _stop_gracefully(self, names: Collection[str]) -> None:
        """These are still on the user's own files, so each gets the time of a `docker stop`."""
        services = self._services

        def stop(name: str) -> None:
            grace_s = services.details[name].config.stop_timeout or DEFAULT_GRACE_S
            services.terminate(name, grace_s=grace_s)

        LIVE.together([partial(stop, name) for name in names], at_once=MAX_STOPS_AT_ONCE)
        services.stop_together(names)

    def _require_restartable(self, names: Iterable[str]) -> None:
        for name in names:
            if not self._services.running(name):
                raise VolumeRefusedError(f"{name} is not running. End that fault first")
            self._require_stoppable(name)

    def halt(self, names: Collection[str]) -> None:
        """Kill containers, so that none of them sees another one go."""
        services = self._services
        with DeferredSignals():
            running = list(filter(services.running, names))
            if len(running) > 1:
                LIVE.together([partial(self._pause, name) for name in running])
            self._kill(names)

    def _kill(self, names: Collection[str]) -> None:
        services = self._services
        for name in names:
            services.kill(name)
        # A restart policy may be about to start a node that has exited.
        if restarting := [name for name in names if services.status(name) in STARTED]:
            ask_docker(["stop", "-t", "0", *services.engine_names(restarting)])
            services.stop_together(names)

    def start(self, names: Collection[str]) -> None:
        """Start those of these containers that have exited, in the order of their addresses."""
        self._services.start_together([name for name in self._start_order if name in names])

    def _remove_private(self) -> None:
        private, self._private = self.private, None
        self.is_damaged = False
        announce(f"Restoring the volumes of {', '.join(sorted(self._start_order))}.")
        try:
            with closing(private.agent):
                self._kill(self._start_order if private.may_cover else ())
            private.remove()
        except BackendError as error:
            message = f"The volumes were not restored: {error}. Run `straybit sweep` afterwards."
            raise EngineError(message) from None
        self.start(self._start_order)

    # -- the snapshot ------------------------------------------------------------------------------

    @property
    def agent(self) -> AgentContainer:
        """The agent, which runs from `save` to `restore`."""
        if self._agent is None:
            raise EngineError("the volumes have been restored already")
        return self._agent

    def save(self) -> None:
        """Take a snapshot of all volumes at one moment, unless there is one."""
        if self._private is not None:
            raise VolumeRefusedError(_ONE_KIND)
        if self._snapshot is not None:
            self._require_saved(self._snapshot.contents)
            return
        self.require_restorable()
        nodes = self.nodes()
        names = volumes.volumes_in(*nodes.values())
        application = self._application
        # The engine gives out the lowest free address, and peers may remember the old ones.
        self._start_order = sorted(nodes, key=self._addresses)
        with DeferredSignals(), ExitStack() as on_error:
            self._snapshot = VolumeSnapshot.create(application.engine, application.project, names)
            on_error.callback(self.restore)
            self._start_agent(self._snapshot)
            self.agent.do(protocol.CheckSpace(volumes.MAX_VOLUME_BYTES))
            with self.paused(nodes):
                self.agent.do(protocol.CopyVolumes())
            self.agent.do(protocol.CommitSnapshot())
            on_error.pop_all()

    def _require_saved(self, saved: Collection[str]) -> None:
        for name, mounts in self.nodes().items():
            if not volumes.volumes_in(mounts).issubset(saved):
                raise VolumeRefusedError(
                    f"the new container of {name} has a volume that is not in the snapshot. "
                    "Replace it before the test's first fault of a disk, or let it keep its volumes"
                )

    def damage(self, request: protocol.DamageFile) -> protocol.DamagedFile:
        """Damage a file. Call `save` first, and stop or pause the file's node."""
        was_damaged = self.is_damaged
        self.is_damaged = True
        try:
            return self.agent.ask(request, protocol.DamagedFile)
        except VolumeRefusedError:
            self.is_damaged = was_damaged
            raise

    def restore(self) -> bool:
        """Put all volumes back if one was damaged, and return whether one was.

        The nodes are started again, but may not be ready. Ctrl-C waits for all of this.
        The snapshot is removed, unless the restore fails.
        """
        with DeferredSignals():
            if self._private is not None:
                self._remove_private()
                return True
            snapshot, self._snapshot = self._snapshot, None
            was_damaged, self.is_damaged = self.is_damaged, False
            if snapshot is None:
                return False
            try:
                if was_damaged:
                    self._roll_back(snapshot)
            except (BackendError, VolumeRefusedError) as error:
                message = f"The volumes were not restored: {error}. {snapshot.advice}"
                raise EngineError(message) from None
            finally:
                self._close_agent()
            snapshot.discard()
            self._guardian.set_undo(_UNDO_KEY, [])
            if was_damaged:
                self._services.start_together(self._start_order)
        return was_damaged

    @contextmanager
    def paused(self, names: Iterable[str]) -> Iterator[None]:
        """Pause those of these containers that are running, during the block."""
        with DeferredSignals(), ExitStack() as stack:
            for name in filter(self._services.running, names):
                self._pause(name)
                stack.callback(self._services.unpause, name)
            yield

    @retry(
        retry=retry_if_exception_type(EngineError),
        stop=stop_after_attempt(PAUSE_ATTEMPTS),
        reraise=True,
    )
    def _pause(self, name: str) -> None:
        self._services.pause(name)

    def _roll_back(self, snapshot: VolumeSnapshot) -> None:
        services = self._services
        volumes.refuse_other_users(snapshot.engine, snapshot.project, snapshot.contents)
        if not self.agent.is_running:
            self._close_agent()
            self._start_agent(snapshot)
        announce(f"Restoring the volumes of {', '.join(sorted(self._start_order))}.")
        for name in self._start_order:
            services.kill(name)
        # A restart policy may be about to start a node that has exited.
        if restarting := snapshot.writers():
            ask_docker(["stop", "-t", "0", *restarting])
            services.stop_together(self._start_order)
        snapshot.restore_with(self.agent)

    def _start_agent(self, snapshot: VolumeSnapshot) -> None:
        self._agent = AgentContainer(
            self._image, snapshot.contents, snapshot=snapshot.name, labels=self._labels()
        )
        # After `kill -9`, the guardian must not start the nodes in the middle of a restore.
        undo: list[DockerCall | Removal] = [DockerCall(("wait", self._agent.name), may_fail=True)]
        if self._created.are_temporary:
            undo.append(Removal(self._application.run_label))
            undo.append(DockerCall(("volume", "rm", snapshot.name), may_fail=True))
        self._guardian.set_undo(_UNDO_KEY, undo)

    def _close_agent(self) -> None:
        agent, self._agent = self._agent, None
        if agent is not None:
            agent.close()

    def _labels(self) -> dict[str, str]:
        return {RUN: self._application.run_label, OWNER: this_owner()}

    def _addresses(self, name: str) -> list[int]:
        addresses = self._services.inspect(name).addresses
        return sorted(int(ip_address(address)) for address in addresses)
