"""Get an application running for one run of straybit: in place, or as a copy."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from straybit.backends import clean_up_on_error
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian
from straybit.targets.compose.attach.hub import HubContainer
from straybit.targets.compose.containers import ownership
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import STARTED, ContainerGroup
from straybit.targets.compose.containers.programs import (
    await_first_start,
    describe_restarted_stores,
    guess_store,
)
from straybit.targets.compose.copying.attempts import CopyStarter
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.mounts import explain_missing_mounts
from straybit.targets.compose.disks.copy_disks import CopyVolumes
from straybit.targets.compose.disks.private_disks import refuse_left_disks
from straybit.targets.compose.disks.snapshot import refuse_left_snapshot
from straybit.targets.compose.disks.volumes import find_foreign_mounts
from straybit.targets.compose.errors import StartError

Say = Callable[[str], None]


@dataclass(frozen=True)
class Launched:
    """An application that has been started or found running for one run of straybit.

    `guardian` is the process that undoes straybit's changes at the end.
    """

    application: ContainerGroup
    guardian: Guardian
    created: ownership.CreatedVolumes = field(default_factory=ownership.CreatedVolumes)
    was_running: bool = False
    copy_volumes: CopyVolumes | None = None
    """The volumes of the copy, or None if the user's own containers are used."""
    hub: HubContainer | None = None
    """The container of straybit's proxy, if it has been started together with the application."""


@dataclass(frozen=True, kw_only=True)
class Launcher:
    """Starts an application for one run, either in place or as a sealed copy.

    `image` is that of straybit's proxy. With `is_draft`, the description does not name the stores
    yet. Both methods are context managers that undo everything at their end, and raise BackendError
    and TargetError.
    """

    description: Description
    image: str
    is_draft: bool
    say: Say
    show_progress: Say

    @contextmanager
    def on_copy(self, application: Application, starters: CopyStarters) -> Iterator[Launched]:
        """Run a sealed copy of the application during the block."""
        self.show_progress(f"Copying {application.project}. Its own containers are only read.")
        with _closing(Guardian()) as guardian, ExitStack() as stack:  # it starts during the seed
            starter = starters.get(application, self.description, self.say)
            with _blaming_mounts(application, self.image):
                launched = self._start_copy(starter, guardian, stack)
            yield launched

    @contextmanager
    def in_place(self, application: ContainerGroup) -> Iterator[Launched]:
        """Use the application's own containers, and start them if none is running."""
        _refuse_host_network(application)
        with _closing(ownership.lock(application, self.show_progress)) as guardian:
            refuse_left_snapshot(application.engine, application.project)
            refuse_left_disks(application.engine, application.project)
            with _blaming_mounts(application, self.image):
                launched = self._start_own(application, guardian)
            yield launched

    def _start_copy(self, starter: CopyStarter, guardian: Guardian, stack: ExitStack) -> Launched:
        hubs: list[HubContainer] = []

        def start_hub(copy: ContainerGroup) -> None:
            hubs.append(stack.enter_context(closing(HubContainer(self.image, copy.run_label))))

        project = starter.start(
            self.description, guardian, on_private_disks=not self.is_draft, before_start=start_hub
        )
        stack.callback(project.close)
        if not project.application.originals:  # or else the set-up is long done
            self._await_set_up(project.application, is_new=True)
        created = ownership.CreatedVolumes(are_temporary=True)
        volumes = project.own_volumes()
        return Launched(project.application, guardian, created, copy_volumes=volumes, hub=hubs[-1])

    def _start_own(self, application: ContainerGroup, guardian: Guardian) -> Launched:
        was_running = bool(application.summaries(*STARTED))
        created = ownership.CreatedVolumes()
        if not was_running and isinstance(application, Application):
            self.show_progress(f"Starting {application.project}.")
            created = ownership.start(application, guardian, partial(self._adjust, application))
            if _writes_to_users_files(application):
                created = replace(created, are_temporary=False)
        self._await_set_up(application, is_new=not was_running)
        return Launched(application, guardian, created, was_running)

    def _await_set_up(self, application: ContainerGroup, *, is_new: bool) -> None:
        if self.is_draft or self.description.stores:
            await_first_start(application, self.say)
        application.await_health()
        for warning in describe_restarted_stores(application) if is_new else ():
            self.say(warning)

    def _adjust(self, application: Application) -> None:
        """Turn off telemetry and checks for updates in the stores' newly created containers."""
        services: dict[str, dict[str, Any]] = {}
        for summary in application.summaries():
            service = application.service_in(summary)
            if service in services or (container := application.inspect(summary.id)) is None:
                continue
            store = guess_store(container)
            if store and (unset := store.offline.keys() - container.config.environment.keys()):
                services[service] = {"environment": {name: store.offline[name] for name in unset}}
        if services:
            application.adjustments = json.dumps({"services": services})


@contextmanager
def _closing(guardian: Guardian) -> Iterator[Guardian]:
    """Stop straybit's cleanup process after the block, once it has undone the run's changes.

    An error in the cleanup does not hide an error of the block.
    """
    with clean_up_on_error(guardian.close):
        yield guardian
    guardian.close()


@contextmanager
def _blaming_mounts(application: ContainerGroup, image: str) -> Iterator[None]:
    """If the block fails and Docker's host lacks a bind-mounted file, say so in the error."""
    try:
        yield
    except EngineError as error:
        if cause := explain_missing_mounts(application.model, image):
            raise StartError(f"{cause} ({error})", error.reason) from None
        raise


def _writes_to_users_files(application: Application) -> bool:
    """Return whether a container can write to a folder or a volume that outlives it."""
    details = (application.inspect(summary.id) for summary in application.summaries())
    containers = {container.name: container for container in details if container is not None}
    return any(find_foreign_mounts(application, containers))


def _refuse_host_network(application: ContainerGroup) -> None:
    """Raise EngineError if a service uses the host's network.

    The proxy's firewall rules would then apply to the whole machine.
    """
    modes = {
        application.service_in(summary): summary.host_config.network_mode
        for summary in application.summaries(*STARTED)
    }
    if not modes:
        services = application.model["services"]
        modes = {name: service.get("network_mode") for name, service in services.items()}
    for name, mode in modes.items():
        if mode == "host":
            raise EngineError(
                f"{name} has `network_mode: host`, which bypasses the proxies. Give it a network."
            )
