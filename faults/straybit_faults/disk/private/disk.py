"""The private disk of one volume."""

from __future__ import annotations

import os
import random
import shutil
from pathlib import Path

from straybit_faults.disk.files import NodeFile, find_matches, regular_files
from straybit_faults.disk.private.cover import LinkCover, MountCover
from straybit_faults.disk.private.loop import LoopDisk
from straybit_faults.disk.private.pages import FilePages
from straybit_faults.disk.private.protocol import DATA, CutResult, DiskUsage, FileLoss
from straybit_faults.disk.snapshot import STAT_BLOCK_BYTES, copy_missing, flush

FILES = "files"
"""The folder that the node sees. Beside it are `lost+found` and straybit's own files."""


class PrivateDisk:
    """Stands in for `folder`. `link` names the volume as which the engine mounts it, if any.

    For `ignored`, see `DiskNeeds`.
    """

    def __init__(self, loop: LoopDisk, folder: Path, link: str = "", *, ignored: str = "") -> None:
        self._ignored = ignored
        self.loop = loop
        self._folder = folder
        self._cover = MountCover(folder, loop.root / FILES)
        if link:
            self._cover = LinkCover(folder, Path("..", link, DATA, FILES))
        self._synced: dict[str, tuple[int, ...]] = {}
        self._before_cut: dict[str, FilePages] = {}
        self._paths_before_cut: set[str] = set()

    def cover(self) -> None:
        """Copy the volume, and take its place."""
        copy_missing(self._folder, self.loop.root / FILES, {})
        self._cover.install()

    def sync(self) -> None:
        """Make everything durable. A write in between counts as a later one."""
        self._synced = {path: _version(file) for path, file in self._files().items()}
        flush(self.loop.root)

    def cut_power(self, *, tear_seed: int | None, is_control: bool) -> None:
        """Note what the files hold, and shut the disk down."""
        self._paths_before_cut = set(self._files())
        self._before_cut = {file.path: FilePages(file) for file in self._changed_files()}
        if is_control:
            flush(self.loop.root)
        if tear_seed is not None:
            for path, pages in self._before_cut.items():
                pages.write_some_back(random.Random(f"{tear_seed} {path}"))
            self.loop.commit()
        self.loop.shut_down()

    def power_on(self) -> CutResult:
        """Let the file system recover, and compare it with what it held."""
        self._cover.detach()
        self.loop.unmount()
        self.loop.mount()
        self._cover.attach()
        files = self._files()
        losses = [pages.loss_in(files.get(path)) for path, pages in self._before_cut.items()]
        returned = sorted(files.keys() - self._paths_before_cut)
        losses += [FileLoss(path, is_back=True) for path in returned]
        return CutResult(bool(self._before_cut), tuple(filter(None, losses)))

    def erase(self) -> None:
        """Remove everything. The top folder keeps its owner and its mode."""
        with self.loop.opened(FILES) as top:
            for entry in list(os.scandir(top)):
                if entry.is_dir(follow_symlinks=False):
                    shutil.rmtree(entry.name, dir_fd=top)
                else:
                    os.unlink(entry.name, dir_fd=top)
        self.sync()

    def usage(self) -> DiskUsage:
        """Count the files."""
        statuses = [file.status for file in self._files().values() if file.status.st_size]
        size = sum(min(one.st_size, one.st_blocks * STAT_BLOCK_BYTES) for one in statuses)
        return DiskUsage(len(statuses), size)

    def search(self, pattern: str, *, only_changed: bool) -> list[str]:
        """Return the different matches in the names and the bytes of the files."""
        files = self._changed_files() if only_changed else self._files().values()
        return find_matches(files, pattern)

    def _files(self) -> dict[str, NodeFile]:
        files = regular_files(self.loop.root, {"": FILES})
        return {file.path: file for file in files if self._ignored not in file.parts}

    def _changed_files(self) -> list[NodeFile]:
        files = self._files().values()
        return [file for file in files if self._synced.get(file.path) != _version(file)]


def _version(file: NodeFile) -> tuple[int, ...]:
    """The first write to a mapped page after a sync changes the time, too."""
    return file.status.st_ino, file.status.st_size, file.status.st_ctime_ns
