"""`docker compose up` on a whole copy: after `down`, or as an update."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.causes import starts
from straybit.causes.records import Cause
from straybit.chaos.durations import format_duration
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.maintenance import ApplicationChange
from straybit.targets.compose.containers.application_copy import CopyVersion
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.disks.data_folders import DataFolder
from straybit.targets.compose.maintenance.advice import diagnose
from straybit.targets.compose.maintenance.forced_stops import Stop
from straybit.targets.compose.maintenance.left_behind import find_in_own_layer, find_left_behind
from straybit.targets.compose.maintenance.whole.inquiry import Inquiry
from straybit.targets.compose.maintenance.whole.store_upgrade import StoreUpgrade
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem


class WholeUp(ApplicationChange):
    """The base class of operations that run `docker compose up` on a whole copy.

    `version` has the images and settings to use. The containers in `replaced` are new afterwards.
    """

    def __init__(
        self, system: ComposeSystem, fault: str, version: CopyVersion, replaced: Sequence[str]
    ) -> None:
        self._copy = system.require_copy(fault)
        self._system = system
        self._host = system.backend
        self._services = system.backend.services
        self._explaining = partial(explaining, fault)
        self._compose = ComposeCommands(
            system.backend.services, self._copy, guardian=system.disks.guardian, with_jobs=True
        )
        self._version = version
        self._replaced = replaced
        tested = self._host.tested_nodes()
        self.nodes = tuple(node for node in map(self._host.node_of, replaced) if node in tested)
        self.migrates = version is not self._copy.version
        self._holders: dict[str, ContainerDetails] = {}
        self._in_layers: dict[str, list[DataFolder]] = {}
        self._upgrades: list[StoreUpgrade] = []
        self._stops: list[Stop] = []
        self._up_s = 0.0
        self._error = ""

    @override
    def prepare(self) -> None:
        self._system.disks.note_damage()

    def stop(self) -> None:
        """Replace a copy's containers as `docker compose up` would, but do not start them yet.

        The old containers are gone afterwards, so their data folders are located first.
        """
        services = self._services
        with self._explaining():
            holders = (name for name in self._host.holders() if name in self._replaced)
            self._holders = {name: services.details[name] for name in holders}
            save_points = self._host.save_points()
            for name, details in self._holders.items():
                point = save_points.get(name, "")
                self._in_layers[name] = find_in_own_layer(services, name, details, save_point=point)
            self._upgrades = list(self._find_upgrades())
            self._copy.use(self._version)
            self._replace_containers()

    def _find_upgrades(self) -> Iterator[StoreUpgrade]:
        services, copy = self._services, self._copy
        is_forward = self.migrates and self._version is copy.next_version
        changes = {one.service: one for one in copy.next_up.changes if one.has_new_image}
        for name in self._holders if is_forward else ():
            store, change = services.known_store(name), changes.get(service_of(name))
            if store and change:
                yield StoreUpgrade(
                    services, self._system.disks, name=name, store=store, change=change
                )

    @abstractmethod
    def _replace_containers(self) -> None:
        """Stop the containers that `up` replaces, record how they exited, and create new ones."""

    def _note_stops(self) -> None:
        services, node_of = self._services, self._host.node_of
        self._stops = [Stop.of(services, name, node_of(name)) for name in self._replaced]

    @override
    def start(self) -> str:
        began = LIVE.now()
        with self._explaining():
            self._error = self._compose.up()
        self._up_s = LIVE.now() - began
        return self._error

    @override
    def list_failed_jobs(self) -> Sequence[str]:
        with self._explaining():
            return [job.name for job in self._compose.find_failed_jobs()]

    @override
    def describe_effect(self) -> str:
        lines = [stop.describe() for stop in self._stops]
        if any(lines):
            self._host.edits.note()
        with suppress(BackendError):
            lines += self._compose.describe_failed_jobs()
        return "; ".join([*filter(None, lines), f"`up` took {format_duration(self._up_s)}"])

    def diagnose(self) -> Cause | None:
        """Return why data was lost in a `docker compose up` that replaced containers, or None.

        The cause may be a store's new version, data left in an old container or volume, or a server
        that was killed while it stopped. Data that is left behind comes before such a kill, since a
        clean stop would not have saved it.
        """
        with suppress(BackendError):  # advice must not change a verdict
            if cause := next(filter(None, map(StoreUpgrade.explain, self._upgrades)), None):
                return cause
            if self._holders:
                disks = self._system.disks
                left = find_left_behind(self._services, disks, self._holders, self._in_layers)
                if diagnosis := diagnose(left, self._host.edits):
                    return diagnosis
        with_data = (one for one in self._stops if service_of(one.node) in self._holders)
        return next(filter(None, map(Stop.diagnose, with_data)), None)

    def find_obstacle(self) -> Cause | None:
        """Return the cause of a failed `docker compose up` if a one-off job has failed, or None.

        Compose never starts the services that wait for a failed job.
        """
        with suppress(BackendError):
            for job in self._compose.find_failed_jobs() if self._error else ():
                return starts.job_fails_again(service_of(job.name), str(job))
        return None

    @override
    def experiment(self, history: TrialHistory) -> Cause | None:
        return Inquiry(self._system, self._copy, follows_depends_on=True).run(history)

    def explain_doubt(self) -> str:
        """Return why comparing data before and after the application's update is pointless, or "".

        A migration that is still running may yet lose data.
        """
        with suppress(BackendError):
            for job in self._compose.list_running_jobs() if self.migrates else ():
                return f"the job {job} had not finished when the data was compared"
        return ""

    def quote_log(self) -> str:
        """Return the log of the container that made `docker compose up` fail, or ""."""
        return "\n".join(self._copy.explain_failures()[:1]) if self._error else ""


class WholeDownAndUp(WholeUp):
    """An operation that runs `docker compose down` and `up` on a whole copy.

    It uses the images and settings that the compose files have now.
    """

    def __init__(self, system: ComposeSystem, fault: str) -> None:
        version = system.require_copy(fault).next_version
        super().__init__(system, fault, version, system.backend.services.names)

    def _replace_containers(self) -> None:
        self._host.gaps += self._copy.next_up.gaps
        with self._compose.stopping(self._replaced):
            self._compose.down()
        self._note_stops()
        self._compose.create()


class WholeUpdate(WholeUp):
    """An update of a whole copy by `docker compose up`, without `down`.

    It replaces only the containers whose image or settings differ in `version`.
    """

    def __init__(self, system: ComposeSystem, fault: str, version: CopyVersion) -> None:
        changes = system.require_copy(fault).next_up.changes
        self._changed = [change.service for change in changes if change.old_image]
        names = system.backend.services.names
        replaced = [name for name in names if service_of(name) in self._changed]
        super().__init__(system, fault, version, replaced)

    def _replace_containers(self) -> None:
        """Replace the copy's containers whose image or settings differ in the new version.

        A copy omits some settings, such as ports, so compose may see no change. A changed label
        therefore forces the replacement.
        """
        self._compose.relabel([name for name in self._changed if name in self._copy.with_jobs])
        with self._compose.stopping(self._replaced):
            self._compose.create()
        self._note_stops()

    def start(self) -> str:
        """Run `docker compose up`; return its error, or that of a failed one-off job, or "".

        Compose ignores the failure of a job that no service waits for, but that job may be the
        database migration.
        """
        if not super().start():
            with self._explaining():
                self._error = next(self._compose.describe_failed_jobs(), "")
        return self._error
