"""Put a private disk in the place of a volume's folder, and take it away again.

A disk is gone for a moment while it is mounted anew. A node that started then must not reach
the user's files, because nothing would undo its writes. So it finds a read-only *shield*.

Where mounts do not propagate to the engine, the folder is renamed, and a link takes its place.
"""

from __future__ import annotations

from pathlib import Path

from straybit_faults.disk.private import kernel

SHIELD = "straybit-shield"
_SET_ASIDE = "straybit-original"


class MountCover:
    """Covers `folder` with `files`, by mounts."""

    def __init__(self, folder: Path, files: Path) -> None:
        self._folder = folder
        self._files = files

    def install(self) -> None:
        """Hide the user's files, and show those of the disk."""
        kernel.mount(SHIELD, self._folder, "tmpfs", kernel.MS_RDONLY)
        self.attach()

    def attach(self) -> None:
        """Undo `detach`."""
        kernel.mount(self._files, self._folder, "", kernel.MS_BIND)

    def detach(self) -> None:
        """Release the disk, and keep the user's files hidden."""
        kernel.unmount(self._folder)


class LinkCover(MountCover):
    """Covers it with a link. The engine mounts and unmounts what that leads to."""

    def install(self) -> None:
        """See MountCover."""
        self._folder.rename(self._folder.with_name(_SET_ASIDE))
        self._folder.symlink_to(self._files)

    def attach(self) -> None:
        """Do nothing."""

    def detach(self) -> None:
        """Do nothing."""


def uncover(folder: Path) -> None:
    """Remove whatever there is of either cover, and no mount that was there before."""
    while _has_shield(folder):
        kernel.unmount(folder)
    original = folder.with_name(_SET_ASIDE)
    if original.exists():
        folder.unlink(missing_ok=True)
        original.rename(folder)


def _has_shield(folder: Path) -> bool:
    mounts = Path("/proc/self/mounts").read_text().splitlines()
    return any(line.startswith(f"{SHIELD} {folder} ") for line in mounts)
