"""Where the user's own containers keep their data, which advice must not lose. No I/O.

The names of anonymous volumes and of hosts are not the same in a copy, so advice needs these.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.survey import StoreSurvey
from straybit.journal.unsaved import PendingUpdate, UnsavedData, UnsavedPath, UserContainer
from straybit.stores.facts import KnownStore
from straybit.stores.weaknesses import is_met
from straybit.targets.compose.disks.volumes import point_around

_TEMPORARY_ENDINGS = ("-wal", "-shm", "-journal", ".lock")
"""The endings of the files that a server removes when it stops."""


class ServiceFolder(NamedTuple):
    """A compose service's name, and the path of a folder in its containers."""

    service: str
    path: str


@dataclass(frozen=True, kw_only=True)
class OriginalContainer:
    """One of the user's own containers, and where it keeps its data.

    `name` is Docker's name for it. `written` has paths that cover all it has written outside its
    `mounts`.
    """

    service: str
    name: str
    image: str = ""
    host_name: str = ""
    keeps_host_name: bool = True
    """Whether a new container would get the same host name."""
    store: KnownStore | None = None
    written: Sequence[str] = ()
    mounts: Collection[str] = ()
    anonymous: Mapping[str, str] = field(default_factory=dict)
    """The name of the anonymous volume at each of some mount points."""
    in_memory: Collection[str] = ()
    """The mount point of each tmpfs, if the container runs."""
    is_running: bool = True
    refuses_copy: bool = False
    lenders: tuple[str, ...] = ()

    @property
    def needs_host_name(self) -> bool:
        """Whether a store names its data after its host name, which a new container changes."""
        return bool(self.store and self.store.names_data_after_host and not self.keeps_host_name)

    def record(self, *, is_in_memory: bool) -> UserContainer:
        """Return a record of a user's container, from which the steps to save its data are made."""
        return UserContainer(
            service=self.service,
            name=self.name,
            is_running=self.is_running,
            store=self.store.kind if self.store else "",
            needed_host_name=self.host_name if self.needs_host_name else "",
            is_in_memory=is_in_memory,
            refuses_copy=self.refuses_copy,
            lenders=self.lenders,
            mounts=tuple(sorted(self.mounts)),
        )

    def list_unsaved(self, folders: Iterable[str]) -> Iterator[UnsavedPath]:
        """Yield the paths that a user's container has written, and that replacing it would lose.

        Each of the `folders` counts as a whole, even in a tmpfs.
        """
        paths = list(self.written)
        for folder in folders:
            point = point_around(folder, self.mounts)
            if point in self.in_memory:
                yield UnsavedPath(
                    service=self.service, container=self.name, path=point, tar_image=self.image
                )
            elif self._has_written_in(folder) and not self._has_mount_in(folder):
                paths.append(folder)
        for path in paths:
            may_vanish = path.endswith(_TEMPORARY_ENDINGS)
            yield UnsavedPath(
                service=self.service, container=self.name, path=path, may_vanish=may_vanish
            )

    def _has_written_in(self, folder: str) -> bool:
        return folder != "/" and any(_is_in(path, folder) for path in self.written)

    def _has_mount_in(self, folder: str) -> bool:
        return any(_is_in(point, folder) for point in self.mounts)


def _is_in(path: str, folder: str) -> bool:
    return PurePosixPath(path).is_relative_to(folder)


@dataclass(frozen=True, kw_only=True)
class OriginalData:
    """The user's own containers, if there are any, and where they keep their data."""

    containers: Sequence[OriginalContainer] = ()
    volume_names: Collection[str] = ()
    """The names of the volumes in the compose file, and of the project's other volumes."""
    with_profile: tuple[str, ...] = ()
    compose_options: tuple[str, ...] = ()
    pending: tuple[PendingUpdate, ...] | None = None
    why_unread: str = ""

    def containers_of(self, service: str) -> list[OriginalContainer]:
        """Return the user's own containers that belong to a service."""
        return [one for one in self.containers if one.service == service]

    def find_unsaved(
        self, folders: Collection[ServiceFolder] = (), surveys: Iterable[StoreSurvey] = ()
    ) -> UnsavedData:
        """Return the data that the user would lose if their containers were replaced.

        `folders` are those that straybit has advised to give a volume.
        """
        paths: list[UnsavedPath] = []
        for one in self.containers:
            paths += one.list_unsaved(path for service, path in folders if service == one.service)
        in_memory = dict(self._find_in_memory(surveys))
        precautions = list(self._pin_host_names())
        precautions += (
            f"{service} keeps its data only in memory, so any stop empties it. "
            f"Unless it is a cache, {remedy}"
            for service, remedy in in_memory.items()
        )
        if any(one.tar_image for one in paths):
            precautions.append("Let nothing write to a tmpfs while it is saved.")
        if self.why_unread:
            precautions.append(
                "Save what your containers keep outside volumes, since a new container loses it. "
                f"straybit could not list that: {self.why_unread}"
            )
        return UnsavedData(
            paths=tuple(dict.fromkeys(paths)),
            precautions=tuple(dict.fromkeys(precautions)),
            with_profile=self.with_profile,
            compose_options=self.compose_options,
            containers=tuple(
                c.record(is_in_memory=c.service in in_memory) for c in self.containers
            ),
            pending=self.pending,
            is_unread=bool(self.why_unread),
        )

    def _pin_host_names(self) -> Iterator[str]:
        for one in self.containers:
            if one.store and one.needs_host_name:
                yield (
                    f'Give {one.service} `hostname: "{one.host_name}"`, its present name. '
                    f"With any other, {one.store.name} does not find its data."
                )

    def _find_in_memory(self, surveys: Iterable[StoreSurvey]) -> Iterator[tuple[str, str]]:
        """Yield each service whose store keeps its data only in memory, with advice to fix that."""
        for name, node in (entry for survey in surveys for entry in survey.nodes.items()):
            for one in self.containers_of(service_of(name))[:1]:
                for weakness in one.store.weaknesses if one.store else ():
                    if weakness.is_in_memory and is_met(weakness, node.settings):
                        yield one.service, weakness.remedy
