"""Ask the engine what the user's own containers keep where. Nothing here changes them."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import pairwise
from pathlib import Path, PurePosixPath

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.files import can_copy_files, follow_links, is_folder
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.journal.unsaved import PendingUpdate
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.application import (
    CONFIG_FILES,
    ENV_FILES,
    WORKING_DIR,
    Application,
)
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.layer import MAX_LISTINGS_AT_ONCE, read_layer
from straybit.targets.compose.containers.programs import command_lines, guess_store
from straybit.targets.compose.description.files import DEFAULT_NAMES, default_override
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.disks.volumes import point_around
from straybit.targets.compose.evidence.layer_paths import choose_paths
from straybit.targets.compose.evidence.original_data import OriginalContainer, OriginalData

_ENGINE_MOUNTS = ("/etc/hosts", "/etc/hostname", "/etc/resolv.conf")
"""The mounts that every container has, although the engine does not list them."""


def read_original(application: ContainerGroup) -> OriginalData:
    """Return where the user's own containers keep their data; for a copy, those of its original."""
    if not isinstance(application, Application):  # `up` does not replace these
        return OriginalData()
    pending = None
    if isinstance(application, ApplicationCopy):
        pending = tuple(_list_pending(application))
        application = application.original
    declared = set(application.model.get("volumes") or ())
    services = {name: one or {} for name, one in application.model["services"].items()}
    try:
        containers = {
            name: details
            for name, summary in application.by_name().items()
            if service_of(name) in services and (details := application.inspect(summary.id))
        }
        running = {service_of(name) for name, one in containers.items() if one.state.running}
        readings = [partial(_describe, application, name, containers) for name in containers]
        return OriginalData(
            containers=list(LIVE.together(readings, at_once=MAX_LISTINGS_AT_ONCE)),
            volume_names=declared.union(_list_volumes(application)),
            with_profile=tuple(name for name in sorted(running) if services[name].get("profiles")),
            compose_options=tuple(_list_options(application, containers.values())),
            pending=pending,
        )
    except BackendError as error:  # advice must not change a verdict
        return OriginalData(volume_names=declared, why_unread=str(error))


def _list_pending(copy: ApplicationCopy) -> Iterator[PendingUpdate]:
    """Yield what the user's next `docker compose up` would change in each service.

    Images that were only chosen for this run's rehearsal of an update are left out.
    """
    for change in copy.next_up.changes if not copy.update.revision else ():
        own = change
        if change.service in copy.update.images and change.old_image:
            own = replace(change, new_image=change.old_image, has_new_image=False)
        has_settings = bool(own.settings or own.mounts)
        is_renamed = own.new_image != own.old_image
        if has_settings or is_renamed or own.has_new_image:
            undoing_image = own.old_image if is_renamed and not has_settings else ""
            yield PendingUpdate(service=own.service, phrase=str(own), undoing_image=undoing_image)


def _describe(
    application: Application, name: str, containers: Mapping[str, ContainerDetails]
) -> OriginalContainer:
    details = containers[name]
    engine, config = application.engine, details.config
    settings = application.model["services"].get(service_of(name)) or {}
    store = guess_store(details, command_lines(engine, details) if details.state.running else ())

    points = {mount.destination.rstrip("/"): mount for mount in details.mounts}
    in_memory = {point.rstrip("/") for point in details.host_config.tmpfs}
    in_memory.update(point for point, mount in points.items() if application.is_in_memory(mount))
    declared = {*points, *in_memory, *_list_configs(settings)}
    mounts = {*declared, *follow_links(engine, details.id, declared).values(), *_ENGINE_MOUNTS}

    written = choose_paths(
        read_layer(engine, details.id, skip=()),
        mounts=mounts,
        code_folder=config.working_dir,
        is_folder=partial(is_folder, engine, details.id),
    )
    late_folder = _find_late_folder(store, details)
    if late_folder not in ("", "/") and not point_around(late_folder, mounts):
        written.append(late_folder)

    is_generated = details.id.startswith(config.hostname)
    next_host_name = settings.get("hostname") or ("" if is_generated else config.hostname)
    return OriginalContainer(
        service=service_of(name),
        name=details.name,
        image=config.image,
        host_name=config.hostname,
        keeps_host_name=next_host_name == config.hostname,
        store=store,
        written=written,
        mounts=mounts,
        anonymous={
            point: mount.name
            for point, mount in points.items()
            if ANONYMOUS_NAME.fullmatch(mount.name)
        },
        in_memory=in_memory if details.state.running else (),
        is_running=details.state.running,
        refuses_copy=not can_copy_files(engine, details.id),
        lenders=_find_lenders(details, containers),
    )


def _find_lenders(
    borrower: ContainerDetails, containers: Mapping[str, ContainerDetails]
) -> tuple[str, ...]:
    """Return the services whose network, PID or IPC namespace a container shares."""
    host = borrower.host_config
    modes = (host.network_mode, host.pid_mode, host.ipc_mode)
    names = (name for name, one in containers.items() if f"container:{one.id}" in modes)
    return tuple(map(service_of, names))


def _list_configs(settings: Model) -> Iterator[str]:
    """Yield the paths of a service's `configs` and `secrets`.

    Compose writes some into each new container, and the old ones must not replace those.
    """
    for kind, folder in (("configs", "/"), ("secrets", "/run/secrets")):
        for reference in settings.get(kind) or ():
            yield str(PurePosixPath(folder, reference.get("target") or reference["source"]))


def _find_late_folder(store: KnownStore | None, details: ContainerDetails) -> str:
    """Return the data folder of a store that may write no file until it stops, as Redis does."""
    if store is None or not store.saves_in_working_folder:
        return ""
    words = " ".join(details.config.command).split()
    chosen = dict(pairwise(words)).get(store.folder_setting, "")
    return str(PurePosixPath("/", details.config.working_dir, chosen))


def _list_volumes(application: Application) -> list[str]:
    """Return the names of a compose project's Docker volumes, without the project's prefix.

    A volume that the compose file no longer has may still hold other data.
    """
    reply = application.engine.ask(lambda api: api.volumes(), "volumes cannot be listed")
    names = (volume["Name"] for volume in reply["Volumes"] or ())
    prefix = f"{application.project}_"
    return [name.removeprefix(prefix) for name in names if name.startswith(prefix)]


def _list_options(
    application: Application, containers: Collection[ContainerDetails]
) -> Iterator[str]:
    """Yield the `docker compose` options, such as `-f`, that the user's containers were made with.

    Options that have their default value are left out.
    """
    if not containers:
        return
    all_labels = (one.config.labels for one in containers)
    labels = max(all_labels, key=lambda labels: labels[CONFIG_FILES].count(","))
    files = _existing(labels[CONFIG_FILES]) or application.files
    folder = Path(labels[WORKING_DIR]).resolve()
    if application.project != folder.name:
        yield from ("-p", application.project)
    if files and folder != files[0].parent:
        yield from ("--project-directory", os.path.relpath(folder))
    for file in () if files == _list_default_files() else files:
        yield from ("-f", os.path.relpath(file))
    for file in _existing(labels.get(ENV_FILES, "")):
        yield from ("--env-file", os.path.relpath(file))


def _list_default_files() -> list[Path]:
    """Return the compose files that compose would find in the current folder.

    COMPOSE_FILE does not count, since it names the copy during a test.
    """
    candidates = (Path(name).resolve() for name in DEFAULT_NAMES)
    if (main := next(filter(Path.is_file, candidates), None)) is None:
        return []
    return [path for path in (main, default_override(main)) if path]


def _existing(label: str) -> list[Path]:
    return [path.resolve() for path in map(Path, label.split(",")) if path.is_file()]
