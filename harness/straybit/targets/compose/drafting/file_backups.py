"""Suggest the backup of an application's own files and SQLite. This module does no I/O."""

from __future__ import annotations

import re
import shlex
from collections import defaultdict
from collections.abc import Iterator, Sequence
from posixpath import dirname, relpath

from straybit.targets.compose.drafting.backup_jobs import suggests_backup
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.own_data.census import DATABASE_ENDINGS

FOLDER = "/backups"

_PYTHON = re.compile(r"(\S*/)?python[\d.]*(?= |$)")
_PYTHON_BACKUP = (
    "import sqlite3, sys; sqlite3.connect(sys.argv[1]).backup(sqlite3.connect(sys.argv[2]))"
)


def find_own_places(seen: SeenApplication) -> list[DataPlace]:
    """Return the SQLite files and data folders that a backup of the application must include.

    Folders that hold backups themselves are left out.
    """
    drafted = (name for name, one in seen.drafted_callers.items() if not one.is_optional)
    compared = {*seen.description.own_data, *drafted}
    return [
        place
        for place in seen.data_places
        if place.kind != "store" and place.is_data and place.service in compared
        if not (place.is_single_file or suggests_backup(place.path))
    ]


def name_place(place: DataPlace) -> str:
    """Describe a folder or file of data in a phrase like `the files in /app/uploads of web`."""
    what = "the SQLite file" if place.kind == "sqlite" else "the files in"
    return f"{what} {place.path} of {place.service}"


class FileBackup:
    """Writes shell scripts that back up and restore a service's data folders and SQLite files.

    `command_lines` are those of the service's processes.
    """

    def __init__(
        self, service: str, places: Sequence[DataPlace], command_lines: Sequence[str]
    ) -> None:
        self._service = service
        self._databases = [place.path for place in places if place.kind == "sqlite"]
        self._folders = [place.path for place in places if place.kind == "folder"]
        interpreters = filter(None, map(_PYTHON.match, command_lines))
        self._python = next((match[0] for match in interpreters), "")
        self._unfinished = f"{FOLDER}/{service}.new"

    @classmethod
    def for_each_service(
        cls, seen: SeenApplication, places: Sequence[DataPlace]
    ) -> dict[str, FileBackup]:
        """Return an object that writes backup scripts for each service that has data to back up."""
        by_service = defaultdict(list)
        for place in places:
            by_service[place.service].append(place)
        return {
            service: cls(service, own, seen.processes.get(service, ()))
            for service, own in by_service.items()
        }

    @property
    def programs(self) -> list[str]:
        """The programs that a service's backup scripts need, and that its image may lack."""
        needs = {"sqlite3": self._databases and not self._python, "tar": self._folders}
        return [program for program, is_needed in needs.items() if is_needed]

    def backup_script(self) -> str:
        """Return a shell script that backs up a service's SQLite files and data folders.

        It replaces the last backup only once the new one is complete. The databases come first, so
        that each file which a row names is in the backup, too.
        """
        unfinished = self._unfinished
        lines = ["set -e", f"rm -rf {unfinished}", f"mkdir {unfinished}"]
        lines += map(self._save_database, self._databases)
        for folder in self._folders:
            lines += self._save_folder(folder)
        lines.append(f"mv {unfinished}/* {FOLDER}")
        return "\n".join(lines)

    def restore_script(self) -> str:
        """Return a shell script that restores a service's backed-up files into empty volumes."""
        lines = ["set -e"]
        for folder in self._folders:
            archive = f"{FOLDER}/{self._name_of(folder)}.tar"
            lines.append(shlex.join(["tar", "-C", folder, "-xf", archive]))
        for path in self._databases:
            lines.append(shlex.join(["mkdir", "-p", dirname(path)]))
            lines.append(shlex.join(["cp", f"{FOLDER}/{self._name_of(path)}", path]))
        return "\n".join(lines)

    def _name_of(self, path: str) -> str:
        """Return the file name for the backup of a path. It needs no quoting in a shell."""
        words = re.sub(r"[^\w.-]", lambda match: f"%{ord(match[0]):x}", path.replace("/", "-"))
        return self._service + words

    def _save_database(self, path: str) -> str:
        copy = f"{self._unfinished}/{self._name_of(path)}"
        if self._python:
            return shlex.join([self._python, "-c", _PYTHON_BACKUP, path, copy])
        return shlex.join(["sqlite3", path, f".backup {copy}"])

    def _save_folder(self, folder: str) -> Iterator[str]:
        archive = f"{self._unfinished}/{self._name_of(folder)}.tar"
        inside = (path for path in self._databases if path.startswith(f"{folder}/"))
        excluded = [
            f"--exclude=./{relpath(path, folder)}{ending}"
            for path in inside
            for ending in DATABASE_ENDINGS
        ]
        yield "# GNU tar exits with 1 if a file has changed meanwhile."
        yield shlex.join(["tar", "-C", folder, *excluded, "-cf", archive, "."]) + " || test $? = 1"
        yield f"tar -tf {archive} >/dev/null"
