"""The program that measures, searches and empties the volumes of a copy, in a test of a backup."""

from __future__ import annotations

import shutil
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit_faults.disk import drill_protocol as protocol
from straybit_faults.disk.files import find_matches, regular_files
from straybit_faults.disk.folders import remove_entry
from straybit_faults.disk.protocol import VOLUMES, DiskError
from straybit_faults.disk.serving import serve


class DrillAgent:
    """Works on each folder in `volumes`."""

    def __init__(self, volumes: Path) -> None:
        self._volumes = volumes
        self._marked_at = 0.0

    def perform(self, request: protocol.DrillRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        match request:
            case protocol.Mark():
                self._marked_at = time.time()
            case protocol.MeasureFolder(path):
                return self._measure(self._folder_at(path))
            case protocol.EmptyFolder(path, kept, mounted):
                spared = [self._folder_at(one) for one in kept]
                needed = [self._volumes / one for one in mounted]
                _empty_around(self._folder_at(path), spared, needed)
            case protocol.SearchVolume(name, pattern):
                files = regular_files(self._volumes, {"": name})
                return any(find_matches([file], pattern) for file in files)
        return None

    def _folder_at(self, path: str) -> Path:
        folder = self._volumes / path
        if folder.resolve() != folder:
            raise DiskError(f"{folder.name} is behind a symbolic link. Name the folder itself")
        return folder

    def _measure(self, folder: Path) -> protocol.FolderUsage:
        if not folder.is_dir():
            return protocol.FolderUsage(is_file=folder.is_file())
        files = regular_files(folder.parent, {"": folder.name})
        statuses = [file.status for file in files if file.status.st_size]
        return protocol.FolderUsage(
            files=len(statuses),
            size=sum(status.st_size for status in statuses),
            new_files=sum(status.st_ctime >= self._marked_at for status in statuses),
            free=shutil.disk_usage(folder).free,
        )


def _empty_around(folder: Path, spared: Sequence[Path], needed: Sequence[Path]) -> None:
    if folder in spared or folder.is_symlink() or not folder.is_dir():
        return
    for entry in list(folder.iterdir()):
        if any(path.is_relative_to(entry) for path in (*spared, *needed)):
            _empty_around(entry, spared, needed)
        else:
            remove_entry(entry)


def main() -> None:
    """Answer each request on standard input."""
    agent = DrillAgent(Path(VOLUMES))
    serve(msgspec.json.Decoder(protocol.DrillRequest), agent.perform)


if __name__ == "__main__":
    main()
