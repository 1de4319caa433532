"""Which volumes of a copy have a store's data, and which its backups."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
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
"""What a full disk has left: enough to begin a backup, but not for the workload's data."""
BLOCK_BYTES = 4096


class _Folder(NamedTuple):
    path: str
    volume: str
    below: str
    """The rest of the path, from the mount point."""


class StoreFolders:
    """`paths` are folders, whose volumes outlast a disaster.

    `volumes` has those of each container, by their mount points.
    `data_points` has the mount points at which each node may keep data.
    Methods raise VolumeRefusedError and EngineError.
    """

    agent: AgentProcess

    def __init__(
        self,
        volumes: Mapping[str, Mapping[str, str]],
        data_points: Mapping[str, Collection[str]],
        paths: Sequence[str],
    ) -> None:
        self._volumes = dict(volumes)
        located = [self._locate(path) for path in paths]
        self._backups = located[0][0] if located else None
        self._kept = {folder.volume for folders in located for folder in folders}
        self._data = {name: self._data_of(name, points) for name, points in data_points.items()}

    @property
    def volumes(self) -> set[str]:
        """All that the `agent` needs."""
        return {volume for volumes in self._volumes.values() for volume in volumes.values()}

    def _locate(self, path: str) -> list[_Folder]:
        folders = []
        for volumes in reversed(self._volumes.values()):  # the services of the commands first
            if point := point_around(path, volumes):
                folders.append(_Folder(path, volumes[point], path.removeprefix(point)))
        if not folders:
            raise VolumeRefusedError(
                f"its `folder` {path} is in no volume or bind mount of {', '.join(self._volumes)} "
                "that a service can write to, so the backup would be lost with its container"
            )
        return folders

    def _data_of(self, name: str, points: Collection[str]) -> dict[str, str]:
        data = {
            point: volume
            for point, volume in self._volumes[name].items()
            if point in points and volume not in self._kept
        }
        if not data:
            raise VolumeRefusedError(
                f"{name} has no volume for its data, apart from any with the backups. "
                "A disaster would take both, so give each a volume of its own"
            )
        return data

    def _measure(self, path: str) -> FolderUsage:
        return self.agent.ask(protocol.MeasureFolder(path), FolderUsage)

    # -- the backups -------------------------------------------------------------------------------

    @property
    def of_backups(self) -> str:
        """The volume to which the backup goes."""
        assert self._backups is not None, "the description has a `folder`"
        return self._backups.volume

    @property
    def _path_of_backups(self) -> str:
        assert self._backups is not None, "the description has a `folder`"
        return self._backups.volume + self._backups.below

    def remove_backups(self) -> None:
        """Empty their folder."""
        self.agent.do(protocol.EmptyFolder(self._path_of_backups))

    def mark(self) -> None:
        """Count all files as old."""
        self.agent.do(protocol.Mark())

    def inspect_backups(self) -> FolderChange | None:
        """Count their files."""
        if self._backups is None:
            return None
        usage = self._measure(self._path_of_backups)
        old_files = usage.files - usage.new_files
        return FolderChange(path=self._backups.path, old_files=old_files, new_files=usage.new_files)

    @contextmanager
    def filled(self, private: PrivateDisks) -> Iterator[Callable[[], bool]]:
        """Fill their disk during the block. Yield a check that the last of its room is used up."""
        volume = self.of_backups
        private.agent.do(Fill(volume, ROOM_BYTES))
        yield lambda: self._measure(volume).free <= BLOCK_BYTES
        private.agent.do(MakeRoom(volume))

    # -- the data ----------------------------------------------------------------------------------

    def describe_survivors(self, pattern: str) -> str:
        """Return a line if a node has the workload's data, but only where it would outlast."""

        def has_data(volume: str) -> bool:
            request = protocol.SearchVolume(volume, pattern)
            return self.agent.ask(request, bool)

        if any(has_data(volume) for data in self._data.values() for volume in data.values()):
            return ""
        for name, data in self._data.items():
            for point, volume in self._volumes[name].items():
                if point not in data and has_data(volume):
                    return f"{name} keeps its data in {point}, which was spared"
        return ""

    def erase_data(self) -> dict[str, str]:
        """Return what each node has lost, for those that had any file."""
        losses = {}
        for name, data in self._data.items():
            usages = [self._measure(volume) for volume in data.values()]
            if size := sum(usage.size for usage in usages):
                losses[name] = f"{format_size(size)} in {' and '.join(data)}"
        for volume in {volume for data in self._data.values() for volume in data.values()}:
            self.agent.do(protocol.EmptyFolder(volume))
        return losses
