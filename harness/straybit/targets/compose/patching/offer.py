"""The patch and the script of a fix as files, and what to tell the user about them.

The lines around a change may have passwords. So these files are kept apart from the reports,
which CI may publish. Only their owner can read them, git ignores them, and no report quotes them.
"""

from __future__ import annotations

import os
import shlex
import shutil
import stat
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from straybit.backends.containers.images import find_image
from straybit.causes.changes import StoreFlag, list_additions
from straybit.causes.fix import Fix
from straybit.journal.unsaved import UnsavedData
from straybit.report.suite.saving_steps import CONSENT, list_warnings, write_script
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.images import name_image
from straybit.targets.compose.patching.patch import Patch, patch_files

FOLDER = Path("straybit-fix")
PATCH = FOLDER / "compose.patch"
SCRIPT = FOLDER / "apply.sh"
_IGNORE = FOLDER / ".gitignore"


@dataclass(frozen=True, kw_only=True)
class Offer:
    """A patch of the user's compose files and a script, which together apply a suggested fix.

    The names in `patch` are relative to `root`. The `fix` has only the changes in the patch.
    """

    root: Path
    patch: Patch
    fix: Fix
    unsaved: UnsavedData

    @property
    def script(self) -> str:
        """The shell script that applies a fix: it replaces containers, and keeps their data."""
        return write_script(self.unsaved, self.fix)

    @property
    def command(self) -> str:
        """The shell command with which the user applies a suggested fix in the current folder."""
        commands = self._list_patch_commands() if self.patch.diff else ()
        return " && ".join(map(shlex.join, [*commands, ["sh", str(SCRIPT)]]))

    def _list_patch_commands(self) -> Iterator[list[str]]:
        folder, patch = os.path.relpath(self.root), os.path.relpath(PATCH, self.root)
        if not shutil.which("git"):
            yield ["patch", *(("-d", folder) if folder != "." else ()), "-p1", "-i", patch]
            return
        yield ["git", *(("-C", folder) if folder != "." else ()), "apply", patch]
        for path in (self.root / name for name in self.patch.files):
            mode = stat.S_IMODE(path.stat().st_mode)
            if not mode & stat.S_IROTH:  # git writes a new file, which everybody may read
                yield ["chmod", f"{mode:o}", os.path.relpath(path)]

    def describe(self) -> Iterator[str]:
        """Yield the lines that tell the user what a suggested fix changes, and how to apply it.

        The lines to copy are indented.
        """
        if self.fix.changes:
            if self.patch.diff:
                yield f"{PATCH} adds this to {' and '.join(self.patch.files)}:"
                yield from (f"    {line}" for line in list_additions(self.fix.changes))
            if warnings := list_warnings(self.unsaved, self.fix):
                yield from warnings
                yield f"So the script refuses to run, unless you `export {CONSENT}=yes`."
            yield "Run this instead of `up`, to apply it and to keep your data:"
            yield f"    {self.command}"
        yield from self.patch.describe_refused()

    def save(self) -> None:
        """Write the patch and the script of a suggested fix into the folder `straybit-fix`.

        They replace any earlier ones. Raises OSError.
        """
        remove_offer()
        if not self.fix.changes:
            return
        FOLDER.mkdir(mode=0o700, exist_ok=True)
        contents = {_IGNORE: b"*\n", PATCH: self.patch.diff, SCRIPT: self.script.encode()}
        for path, content in contents.items():
            path.touch(mode=0o600, exist_ok=False)
            path.write_bytes(content)


def prepare_offer(application: Application, fix: Fix, unsaved: UnsavedData) -> Offer:
    """Return the patch and the script that apply a suggested fix to the user's application.

    Raises OSError and EngineError.
    """
    paths = application.files_read
    root = Path(os.path.commonpath([Path.cwd(), *(path.parent for path in paths)]))
    if root != Path.cwd():
        root = Path(os.path.commonpath([path.parent for path in paths]))
    with_flags = {change.service for change in fix.changes if isinstance(change, StoreFlag)}
    patch = patch_files(
        {path.relative_to(root).as_posix(): path.read_bytes() for path in paths},
        fix.changes,
        image_commands={name: _read_image_command(application, name) for name in with_flags},
        replicated=[name for name in fix.services if _has_replicas(application, unsaved, name)],
    )
    return Offer(root=root, patch=patch, fix=fix.limited_to(patch.written), unsaved=unsaved)


def remove_offer() -> None:
    """Delete the patch and the script of an earlier suggested fix.

    They were for other containers. Raises OSError.
    """
    for path in (PATCH, SCRIPT, _IGNORE):
        path.unlink(missing_ok=True)
    with suppress(OSError):  # it is missing, or has files of the user
        FOLDER.rmdir()


def _read_image_command(application: Application, service: str) -> list[str]:
    if not application.model["services"].get(service):
        return []
    image = find_image(application.engine, name_image(application.model, service))
    return list((image.get("Config") or {}).get("Cmd") or ())


def _has_replicas(application: Application, unsaved: UnsavedData, service: str) -> bool:
    settings = application.model["services"].get(service) or {}
    wanted = settings.get("scale") or (settings.get("deploy") or {}).get("replicas") or 1
    return max(int(wanted), len(unsaved.containers_of(service))) > 1
