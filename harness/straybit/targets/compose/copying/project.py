"""One copy of an application: its networks, volumes, compose file and containers."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import Covers
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import (
    Action,
    DockerCall,
    FolderRemoval,
    Guardian,
    Removal,
)
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.temporary import make_folder
from straybit.chaos.history.visitor import names_visitor
from straybit.targets.compose.containers.application import PROJECT
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.copying.blocked import blocked_hosts
from straybit.targets.compose.copying.compose_files import ComposeFiles
from straybit.targets.compose.copying.filling import Filling, PidFile
from straybit.targets.compose.copying.gate import Gate
from straybit.targets.compose.copying.identity import Identity, generated_host_name, give_identities
from straybit.targets.compose.copying.images import require_local_images
from straybit.targets.compose.copying.model import (
    Seal,
    extra_hosts_of,
    fixed_addresses,
    networks_of,
)
from straybit.targets.compose.copying.mounts import Source, is_in_memory
from straybit.targets.compose.copying.seed import Seed
from straybit.targets.compose.copying.selection import SeededPart
from straybit.targets.compose.copying.separation import Belongings
from straybit.targets.compose.copying.view.engine_view import EngineView
from straybit.targets.compose.copying.view.sockets import uses_engine
from straybit.targets.compose.copying.visitor_setup import list_files, list_forwards
from straybit.targets.compose.description.description import (
    KEY,
    Description,
    description_as_written,
)
from straybit.targets.compose.description.reach import parse_hosts
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.copy_disks import CopyVolumes
from straybit.targets.compose.disks.private_disks import PrivateDisks, needs_of
from straybit_faults.disk.copy_protocol import COPIED_FILE
from straybit_faults.disk.private.protocol import DiskNeeds
from straybit_faults.disk.traces import move_addresses
from straybit_faults.gate.protocol import Forward, StoreFile

_UNDO_KEY = "copy"
_VOLUME_KEY = "com.docker.compose.volume"


@dataclass(frozen=True, kw_only=True)
class Concessions:
    """What a copy leaves out in order to start: services, pid files, or all data.

    `left_out` has the reason for each omitted service. `data_failures` describes the exit of each
    container that fails on its copied data, and starts without it.
    """

    left_out: Mapping[str, str] = field(default_factory=dict)
    pid_files: Collection[PidFile] = ()
    why_empty: str = ""
    data_failures: Mapping[str, str] = field(default_factory=dict)


class CopyProject:
    """The compose project of one copy: its networks, volumes and containers.

    Call `create`, and `close` in any case. `guardian` removes the project, even if straybit dies.
    Methods raise EngineError.
    """

    application: ApplicationCopy
    _belongings: Belongings

    def __init__(
        self,
        seed: Seed,
        description: Description,
        guardian: Guardian,
        *,
        concessions: Concessions,
    ) -> None:
        self._seed = seed
        self._original = original = seed.original
        self._engine = original.application.engine
        self._description = description
        self._guardian = guardian
        self._concessions = concessions
        self.has_data = seed.has_data and not concessions.why_empty
        self._project = f"{original.application.project}-copy-{secrets.token_hex(3)}"
        # `straybit sweep` goes by the alphabet, and must first remove the runs that use this one.
        self._run = f"straybit-{self._project}-under-test"
        self._labels = {RUN: self._run, OWNER: this_owner()}
        self._services = {
            name: service
            for name, service in original.model["services"].items()
            if name not in concessions.left_out
        }
        self._settings = [
            *self._services.items(),
            *((name, original.next_model["services"][name]) for name in self._services),
        ]
        """Each service with its settings, before and after the next `up`."""
        # Without data, the jobs that the original has finished must run again.
        wanted = original.first_services if concessions.why_empty else original.wanted
        self.wanted = [name for name in wanted if name in self._services]
        self.gate = Gate(self._engine, guardian, image=seed.image, labels=self._labels)
        self.view = EngineView(
            original,
            guardian,
            project=self._project,
            readers=sorted({name for name, service in self._settings if uses_engine(service)}),
            image=seed.image,
            labels=self._labels,
        )
        self._view_sockets: dict[str, str] = {}
        self._volumes: dict[str, str] = {}
        self._files: dict[Source, str] = {}
        self._anonymous: set[str] = set()
        self.private_disks: PrivateDisks | str = "the copy has no volume"
        """The disks that `create` has made, or else why there are none."""
        self._blocked: dict[str, list[str]] = {}
        self._file = make_folder("copy") / "compose.json"
        guardian.set_undo(_UNDO_KEY, self._removal())

    def create(self, *, on_private_disks: bool) -> None:
        """Create the copy's networks, volumes and containers, and start nothing.

        `on_private_disks` asks for its volumes to be on private disks, if the Docker engine allows
        that.
        """
        new = [name for name in self.wanted if not self._original.replicas_of(name)]
        require_local_images(self._engine, self._original.model, new)
        earlier_volumes = set(list_volumes(self._engine))
        seal = self._seal()
        self._view_sockets = self.view.open(seal.networks)
        self._create_volumes()
        filling = Filling(
            seed=self._seed,
            guardian=self._guardian,
            labels=self._labels,
            subnets=seal.subnets,
            omitted=self._concessions.pid_files,
            has_data=self.has_data,
        )
        filling.fill_early(self._volumes)
        self._belongings = Belongings(
            volumes=self._volumes.values(),
            paths=[*self._files.values(), *self._view_sockets.values()],
            special_points=self._special_points(),
            earlier_volumes=earlier_volumes,
            networks=seal.networks.values(),
            engine_host=self._engine.host,
        )
        self._write_file(seal)
        self._guardian.set_undo(_UNDO_KEY, self._removal())

        self._guardian.do(self.application.compose("create", *self.wanted))
        if self.has_data:
            give_identities(self.application, self._guardian, dict(self._identities(seal)))
        containers = self.containers()
        self._note_anonymous_volumes()
        for summary in self.application.members():
            self.application.require_separation(summary.id)
        late = filling.list_late(self._volumes, containers)
        if on_private_disks:
            self._cover_volumes(containers, late)
        filling.fill(late)
        filling.fill_layers(containers, self._description.add_volumes)
        filling.grant_access(containers, self._volumes)

    def _cover_volumes(
        self, containers: Mapping[str, ContainerDetails], coming: Mapping[str, SeededPart]
    ) -> None:
        on_disk = (part for part in self._seed.plan.parts.values() if part.key and not part.is_file)
        names = sorted([*(self._volumes[part.key] for part in on_disk), *self._anonymous])
        if not names:
            return
        needs: dict[str, DiskNeeds] = {}
        for name, container in containers.items():
            if store := self._original.stores.get(service_of(name)):
                needs |= dict.fromkeys(container.volumes, needs_of(store))
        covers = Covers(self._seed.image, tuple(names))
        sizes = {volume: one.size + one.folder_bytes for volume, one in coming.items()}
        try:
            self.private_disks = PrivateDisks(
                self._engine, self._guardian, self._project, covers, needs=needs, coming_bytes=sizes
            )
        except VolumeRefusedError as error:
            self.private_disks = str(error)
        else:
            self.private_disks.cover()

    def start(self, services: Collection[str]) -> None:
        """Start services as `docker compose up` does."""
        self._guardian.do(self.application.compose("up", "--detach", "--no-recreate", *services))

    def containers(self) -> dict[str, ContainerDetails]:
        """Return the copy's containers as they are now."""
        summaries = self.application.by_name()
        details = {name: self.application.inspect(one.id) for name, one in summaries.items()}
        return {name: one for name, one in details.items() if one is not None}

    def blocked_hosts(self) -> dict[str, list[str]]:
        """Return the outside hosts that each service of a sealed copy has failed to look up.

        This also works after `close`.
        """
        if lookups := self.gate.lookups():
            self._blocked = blocked_hosts(lookups, self.containers(), self._original.model)
        return self._blocked

    # -- networks ----------------------------------------------------------------------------------

    def _seal(self) -> Seal:
        keys = {key for _, service in self._settings for key in networks_of(service)}
        fixed = self._original.subnets if self._depends_on_addresses() else {}
        seal = self.gate.open(sorted(keys) or ["default"], fixed=fixed)
        addresses: dict[str, str] = {}
        for _, service in self._settings:
            addresses |= extra_hosts_of(service)
        self.gate.allow(parse_hosts(self._description.may_call), addresses)
        self.gate.equip_visitor(self._list_visitors_needs())
        return seal

    def _list_visitors_needs(self) -> Iterator[Forward | StoreFile]:
        application = self._original.application
        model = {**self._original.model, "services": self._services}
        yield from list_forwards(model, self._original.containers)
        if application.model.get(KEY):
            own_file = application.description_file
            commands = description_as_written(application.model).commands.values()
            of_visitor = [
                text for one in commands for name, text in one.items() if names_visitor(name)
            ]
            yield from list_files(
                own_file.path.parent if own_file else application.folder, of_visitor
            )

    def _depends_on_addresses(self) -> bool:
        seed = self._seed
        traces = [*seed.layer_traces.values(), *(one.traces for one in seed.parts)]
        are_in_files = self.has_data and any(one.address_files for one in traces)
        return are_in_files or any(fixed_addresses(self._services))

    def _identities(self, seal: Seal) -> Iterator[tuple[str, Identity]]:
        for name, container in self._original.containers.items():
            host_name = container.config.hostname
            is_generated = host_name == generated_host_name(container.id)
            addresses = {
                seal.networks[key]: move_addresses(address, seal.subnets)
                for key, address in self._original.addresses_of(name).items()
                if key in seal.networks and seal.subnets
            }
            identity = Identity(host_name if is_generated else "", addresses)
            if identity != Identity():
                yield name, identity

    # -- volumes and the file ----------------------------------------------------------------------

    def _create_volumes(self) -> None:
        parts = [part for part in self._seed.plan.parts.values() if part.key]
        declared = self._original.model.get("volumes") or {}
        in_memory = {key: one["driver_opts"] for key, one in declared.items() if is_in_memory(one)}
        for key in [*(part.key for part in parts), *in_memory]:
            name = self._volumes[key] = f"{self._project}_{key}"
            labels = {**self._labels, PROJECT: self._project, _VOLUME_KEY: key}
            options = [f"--label={label}={value}" for label, value in labels.items()]
            options += [f"--opt={one}={value}" for one, value in in_memory.get(key, {}).items()]
            self._guardian.do(DockerCall(("volume", "create", *options, name)))
        volumes = list_volumes(self._engine)
        for part in parts:
            if part.is_file:
                folder = volumes[self._volumes[part.key]]["Mountpoint"]
                self._files[part.source] = f"{folder}/{COPIED_FILE}"

    def _special_points(self) -> set[str]:
        """Return the paths at which the copy's services mount sockets and devices.

        All of them are harmless, since a service that could escape through one is left out of the
        copy.
        """
        uses = self._seed.plan.special_uses
        return {
            self._seed.moved_points(use.service).get(use.point, use.point)
            for use in uses
            if use.service in self._services
        }

    def _write_file(self, seal: Seal) -> None:
        files = ComposeFiles(
            seed=self._seed,
            project=self._project,
            wanted=self.wanted,
            left_out=self._concessions.left_out,
            volumes=self._volumes,
            files=self._files,
            seal=seal,
            added_volumes=self._description.add_volumes,
            view_sockets=self._view_sockets,
        )
        next_up, present = files.find_next_up(), files.build_present()
        patch = self._original.application.update.patch
        has_next = patch or (next_up.changes and not next_up.gaps)
        self.application = ApplicationCopy(
            self._original.application,
            self._file,
            first_version=present,
            next_version=files.build_next() if has_next else present,
            next_up=next_up,
            ports={name: one.get("ports") or [] for name, one in self._services.items()},
            variables=self._original.content_variables.values,
            gate=self.gate.id,
            find_breaches=self._belongings.find_breaches,
            blocked_hosts=self.blocked_hosts,
            find_view_gaps=self.view.find_gaps,
        )
        if patch and not (self._seed.has_data or self._seed.why_empty):  # there is nothing to move
            self.application.begin_with_next(patch.services)
        self.application.note_volumes = self._note_anonymous_volumes
        self.application.left_out = self._concessions.left_out
        self.application.data_failures = self._concessions.data_failures
        self.application.has_data = self.has_data
        self.application.originals = self._original.running if self.has_data else {}

    def own_volumes(self) -> CopyVolumes:
        """Return the copy's Docker volumes, which disk faults such as bit rot may damage."""
        folders = set()
        for part in self._seed.plan.parts.values():
            if not (part.is_file or any(use.key or use.container for use in part.uses)):
                folders.add(self._volumes[part.key])
        return CopyVolumes(
            names=frozenset([*self._volumes.values(), *self._anonymous]),
            folders=frozenset(folders),
            private=self.private_disks,
        )

    # -- the end -----------------------------------------------------------------------------------

    def _note_anonymous_volumes(self) -> None:
        """Add the copy's anonymous Docker volumes to those that the cleanup removes after the run.

        A container that is replaced leaves them behind.
        """
        mounted = (name for summary in self.application.members() for name in summary.volumes)
        new = set(filter(ANONYMOUS_NAME.fullmatch, mounted))
        self._anonymous |= new.difference(self._belongings.earlier_volumes)
        self._guardian.set_undo(_UNDO_KEY, self._removal())

    def _removal(self) -> list[Action]:
        """Return the cleanup actions that remove a copy's containers, networks, volumes and files.

        Volumes are removed by their labels and also by name. A volume on a private disk loses its
        labels if a test runs `docker compose down --volumes`.
        """
        actions: list[Action] = [Removal(self._run)]
        if names := [*self._volumes.values(), *self._anonymous]:
            actions.append(DockerCall(("volume", "rm", "--force", *names), may_fail=True))
        return [*actions, FolderRemoval(str(self._file.parent))]

    def close(self) -> None:
        """Remove a copy's containers at once, unless the user wants to keep the copy after the run.

        Also stop straybit's own helper containers beside the copy. No graceful shutdown is needed
        afterwards.
        """
        closings = [self.gate.close, self.view.close]
        if isinstance(self.private_disks, PrivateDisks):
            closings.append(self.private_disks.agent.close)
        try:
            if self._file.exists():
                self._remove_or_keep()
        finally:
            LIVE.together(closings)

    def _remove_or_keep(self) -> None:
        with suppress(EngineError):
            self.blocked_hosts()
        if self.application.is_kept:
            self._guardian.do(FolderRemoval(str(self._file.parent)))
            self._guardian.abandon()
            return
        with suppress(EngineError, VolumeRefusedError):  # the guardian tries again, and reports
            self._note_anonymous_volumes()
            if ids := [summary.id for summary in self.application.members()]:
                self._guardian.do(DockerCall(("rm", "--force", *ids)))
            if isinstance(self.private_disks, PrivateDisks):
                self.private_disks.uncover()

    def remove(self) -> None:
        """Remove the whole copy now, with its volumes and networks."""
        self.close()
        if isinstance(self.private_disks, PrivateDisks):
            self.private_disks.remove()
        for action in self._removal():
            self._guardian.do(action)
        self._guardian.set_undo(_UNDO_KEY, [])
