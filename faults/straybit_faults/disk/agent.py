"""The program that works on volumes. It answers requests until its input ends.

Its container has no network, and mounts nothing but the volumes and their snapshot.
It can only read a folder of the host.
"""

from __future__ import annotations

import itertools
import re
from pathlib import Path

import msgspec

from straybit_faults.disk import protocol
from straybit_faults.disk.damage import choose_site, flip
from straybit_faults.disk.files import NodeFile, find_matches, refuse_links, regular_files
from straybit_faults.disk.folders import inspect_mount
from straybit_faults.disk.protocol import DiskRequest, NodeMounts
from straybit_faults.disk.rotten_file import RottenFile
from straybit_faults.disk.serving import serve
from straybit_faults.disk.snapshot import FolderSnapshot


class DiskAgent:
    """Works on each folder in `volumes`, and can restore them from a snapshot in `store`."""

    def __init__(self, volumes: Path, store: Path) -> None:
        self._volumes = volumes
        self._snapshot = FolderSnapshot(volumes, store)
        self._numbers = itertools.count()
        self._watched: dict[int, RottenFile] = {}

    def perform(self, request: DiskRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        match request:
            case protocol.CheckPath(mounts, pattern):
                refuse_links(self._volumes, mounts, pattern)
            case protocol.FindFiles() | protocol.FindMatches() | protocol.FindPaths():
                return self._search(request)
            case protocol.DamageFile():
                return self._damage(request)
            case protocol.InspectFile(number):
                rotten = self._watched[number]
                return rotten.inspect(self._files(rotten.mounts, including=rotten))
            case protocol.StopWatching():
                self._stop_watching()
            case protocol.InspectMount(name, since):
                return inspect_mount(self._volumes / name, since)
            case protocol.CheckSnapshot():
                self._snapshot.check_complete()
            case protocol.RestoreVolumes():
                self._snapshot.restore()
        return None

    def _search(
        self, request: protocol.FindFiles | protocol.FindMatches | protocol.FindPaths
    ) -> object:
        files = self._files(request.mounts)
        match request:
            case protocol.FindFiles(_, data, since):
                changed = (file for file in files if file.status.st_ctime >= since)
                files = [file for file in changed if file.search([data])]
                return [protocol.StoredFile(file.path, file.status.st_size) for file in files]
            case protocol.FindMatches(_, pattern):
                return find_matches(files, pattern)
            case protocol.FindPaths(_, pattern):
                matches = (re.match(pattern, file.path) for file in files)
                return sorted({match[0] for match in matches if match})

    def _files(self, mounts: NodeMounts, including: RottenFile | None = None) -> list[NodeFile]:
        """Return a node's files without the watched ones, where a search would count as a read."""
        watched = {rotten.inode for rotten in self._watched.values() if rotten is not including}
        return [file for file in regular_files(self._volumes, mounts) if file.inode not in watched]

    def _damage(self, request: protocol.DamageFile) -> protocol.DamagedFile:
        files = self._files(request.mounts)
        site = choose_site(files, request)
        number = next(self._numbers)
        file = self._watched[number] = RottenFile(site, request, files)
        rotten = b""
        if site.needle is not None and request.kind == "flip":
            rotten = flip(site.needle.data, site.needle.index, request.bit)
        return protocol.DamagedFile(
            number=number,
            path=site.file.path,
            changes=file.changes,
            needle=site.needle.data if site.needle else b"",
            rotten=rotten,
            other_paths=tuple(other.path for other in file.other_copies),
        )

    def _stop_watching(self) -> None:
        while self._watched:
            self._watched.popitem()[1].close()


def main() -> None:
    """Answer each request on standard input."""
    agent = DiskAgent(Path(protocol.VOLUMES), Path(protocol.SNAPSHOT))
    serve(msgspec.json.Decoder(DiskRequest), agent.perform)


if __name__ == "__main__":
    main()
