"""The volumes of a copy that hold the data, and those that hold its backups."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import NamedTuple

from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.history.backup import FolderChange
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.disks.private_disks import PrivateDisks
from straybit.targets.compose.disks.volumes import point_around
from straybit_faults.disk import drill_protocol as protocol
from straybit_faults.disk.drill_protocol import FolderUsage
from straybit_faults.disk.private.protocol import Fill, MakeRoom

ROOM_BYTES = 16_384
"""The bytes left on a full disk: enough to begin a backup, but not for the workload's data."""
BLOCK_BYTES = 4096


@dataclass
class ContainerMounts:
    """The volumes and writable mount points of one container, for a test of a backup.

    `paths` maps each mount point to its volume's name, followed by any `subpath`.
    """

    paths: dict[str, PurePosixPath] = field(default_factory=dict)
    writable: set[str] = field(default_factory=set)
    """The writable mount points, including those of single files."""


class _Folder(NamedTuple):
    name: str
    """The folder's path as it is written in the description."""
    mount: PurePosixPath
    path: PurePosixPath


class StoreFolders:
    """The data folders that a test of a backup erases, and the backup folders that it keeps.

    `mounts` has the mounts of each container, and `names` the paths of the folders to keep. Methods
    raise VolumeRefusedError and EngineError.
    """

    agent: AgentProcess

    def __init__(self, mounts: Mapping[str, ContainerMounts], names: Sequence[str]) -> None:
        self._mounts = dict(mounts)
        located = [self._locate(name) for name in names]
        self._backups = located[0][0] if located else None
        self._kept = [folder for folders in located for folder in folders]
        self._data: dict[str, dict[str, PurePosixPath]] = {}

    @property
    def volumes(self) -> set[str]:
        """The names of the volumes with data or backups, which a test of a backup must inspect."""
        return {path.parts[0] for path in self._all_paths}

    @property
    def _all_paths(self) -> list[PurePosixPath]:
        return [path for mounts in self._mounts.values() for path in mounts.paths.values()]

    def _locate(self, name: str) -> list[_Folder]:
        folders = []
        for mounts in reversed(self._mounts.values()):  # the services of the commands first
            if point := point_around(name, mounts.paths):
                mount = mounts.paths[point]
                folders.append(_Folder(name, mount, mount / PurePosixPath(name).relative_to(point)))
        if not folders:
            raise VolumeRefusedError(
                f"its `folder` {name} is in no volume or bind mount of {', '.join(self._mounts)} "
                "that a service can write to, so the backup would be lost with its container"
            )
        return folders

    def doom_store(self, data_points: Mapping[str, Collection[str]]) -> None:
        """Mark a store's data volumes for erasure, to test restoring its backup.

        These are the mounts in `data_points`, except any that contains a folder with backups.
        """
        kept = {folder.mount for folder in self._kept}
        for name, points in data_points.items():
            paths = self._mounts[name].paths.items()
            self._data[name] = {
                point: path for point, path in paths if point in points and path not in kept
            }
            if not self._data[name]:
                raise VolumeRefusedError(
                    f"{name} has no volume for its data, apart from any with the backups. "
                    "A disaster would take both, so give each a volume of its own"
                )

    def doom_all(self, names: Collection[str]) -> list[str]:
        """Mark all writable volumes of some containers for erasure, to test restoring a backup.

        The folders that hold the backups are kept. Return the containers that can write to nothing
        else.
        """
        for folder in self._kept:
            if any(one.name == folder.name and one.path != folder.path for one in self._kept):
                raise VolumeRefusedError(
                    f"its `folder` {folder.name} is in different volumes for different services, "
                    "and all of those would survive. Mount the backups at a path of their own"
                )
        keepers = []
        for name in names:
            mounts = self._mounts[name]
            writable = {
                point: one for point, one in mounts.paths.items() if point in mounts.writable
            }
            self._data[name] = {
                point: path
                for point, path in writable.items()
                if not any(path.is_relative_to(folder.path) for folder in self._kept)
            }
            if writable and not self._data[name]:
                keepers.append(name)
        return keepers

    def has_doomed_data(self, name: str) -> bool:
        """Return whether any mount of a container will be erased before the backup is restored."""
        return bool(self._data.get(name))

    def find_kept(self, name: str) -> list[str]:
        """Return the paths at which a container mounts a folder with backups, or part of one."""
        places = []
        for point, path in self._mounts[name].paths.items():
            for folder in self._kept:
                if folder.path.is_relative_to(path):
                    places.append(str(point / folder.path.relative_to(path)))
                elif path.is_relative_to(folder.path):
                    places.append(point)
        return places

    def find_single_files(self, name: str) -> list[str]:
        """Return a container's writable mounts that cannot be emptied, such as single files."""
        mounts = self._mounts[name]
        paths = self._data[name].items()
        in_volumes = [point for point, path in paths if self._measure(path).is_file]
        return sorted(mounts.writable.difference(mounts.paths).union(in_volumes))

    def _measure(self, path: PurePosixPath | str) -> FolderUsage:
        return self.agent.ask(protocol.MeasureFolder(str(path)), FolderUsage)

    # -- the backups -------------------------------------------------------------------------------

    @property
    def of_backups(self) -> str:
        """The volume to which the backup goes."""
        assert self._backups is not None, "the description has a `folder`"
        return self._backups.mount.parts[0]

    @property
    def _path_of_backups(self) -> str:
        assert self._backups is not None, "the description has a `folder`"
        return str(self._backups.path)

    def remove_backups(self) -> None:
        """Empty the folder of the backups."""
        self.agent.do(protocol.EmptyFolder(self._path_of_backups))

    def mark(self) -> None:
        """Record which files the data and backup volumes have now, to recognise newer ones.

        Later counts can then tell which files a backup or a restore has written.
        """
        self.agent.do(protocol.Mark())

    def inspect_backups(self) -> FolderChange | None:
        """Count the files in the backup folder that predate the backup, and those it wrote.

        Return None if the description names no backup folder.
        """
        if self._backups is None:
            return None
        usage = self._measure(self._path_of_backups)
        old_files = usage.files - usage.new_files
        return FolderChange(path=self._backups.name, old_files=old_files, new_files=usage.new_files)

    @contextmanager
    def filled(self, private: PrivateDisks) -> Iterator[Callable[[], bool]]:
        """Keep the disk that receives the backup almost full during a `with` block.

        Yield a function that tells whether the backup has used up the remaining space.
        """
        volume = self.of_backups
        private.agent.do(Fill(volume, ROOM_BYTES))
        yield lambda: self._measure(volume).free <= BLOCK_BYTES
        private.agent.do(MakeRoom(volume))

    # -- the data ----------------------------------------------------------------------------------

    def describe_survivors(self, pattern: str) -> str:
        """Return a warning if a backup's test would not erase the mount with the workload's data.

        A restore would then prove nothing. Otherwise, return an empty string.
        """

        def has_data(path: PurePosixPath) -> bool:
            return self.agent.ask(protocol.SearchVolume(str(path), pattern), bool)

        if any(has_data(path) for data in self._data.values() for path in data.values()):
            return ""
        for name, data in self._data.items():
            for point, path in self._mounts[name].paths.items():
                if point not in data and has_data(path):
                    return f"{name} keeps its data in {point}, which was spared"
        return ""

    def erase_data(self) -> dict[str, str]:
        """Erase the data volumes to test a restore; describe what each container has lost."""
        paths = {path for data in self._data.values() for path in data.values()}
        sizes = {path: self._measure(path).size for path in paths}
        kept = tuple(str(folder.path) for folder in self._kept)
        for path in paths:
            self.agent.do(protocol.EmptyFolder(str(path), kept, tuple(map(str, self._all_paths))))
        lost = {path: size - self._measure(path).size for path, size in sizes.items()}
        losses = {}
        for name, data in self._data.items():
            if size := sum(lost[path] for path in data.values()):
                losses[name] = f"{format_size(size)} in {' and '.join(data)}"
        return losses

    def count_new_files(self, names: Collection[str]) -> int:
        """Count the files that restoring a backup has put into some containers' erased volumes.

        Only files that have appeared since the last call of `mark` count.
        """
        paths = {path for name in names for path in self._data[name].values()}
        return sum(self._measure(path).new_files for path in paths)
