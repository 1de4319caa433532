"""Parse `backups` in x-straybit. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

import msgspec

from straybit.targets.compose.description.errors import DescriptionError, dotted, shown
from straybit_faults.names import suggest_alternatives

EXAMPLE = "{db: {folder: /backups, backup: COMMAND, restore: COMMAND}}"
EVERYTHING = "everything"
"""The name of the backup of the whole application, unless a service or a group has that name."""

Commands = str | dict[str, str]
"""A backup or restore command for the store's leader, or commands by service or group, in order."""


class BackupSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The user's commands that back up and restore some data, from `backups` in the description.

    `restore_files` runs while the nodes are stopped, and `restore` once they have started. `folder`
    has the paths of the backups and of any archive, which survive when a test destroys the data.
    The commands' services may have a compose profile. For the services in `keep_entrypoint`, the
    commands are arguments for their entry points.
    """

    backup: Commands = ""
    restore: Commands = ""
    restore_files: Commands = ""
    folder: str | tuple[str, ...] = ()
    keep_entrypoint: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"BackupSettings(folder={self.folder})"  # a traceback must show no password

    @property
    def folders(self) -> list[str]:
        """The container paths that hold backups. The first is where a new backup goes."""
        paths = [self.folder] if isinstance(self.folder, str) else self.folder
        return [path.rstrip("/") for path in paths if path]

    def commands(
        self, leader: str, groups: Mapping[str, Sequence[str]]
    ) -> dict[str, dict[str, str]]:
        """Return the user's `backup`, `restore_files` and `restore` commands, each by service."""
        written = {
            "backup": self.backup,
            "restore_files": self.restore_files,
            "restore": self.restore,
        }
        return {key: _by_service(commands, leader, groups) for key, commands in written.items()}


def _by_service(
    commands: Commands, leader: str, groups: Mapping[str, Sequence[str]]
) -> dict[str, str]:
    if isinstance(commands, str):
        return {leader: commands} if commands.strip() else {}
    return {
        service: commands.get(service, command)
        for name, command in commands.items()
        for service in groups.get(name, [name])
    }


def find_mistakes(
    backups: Mapping[str, BackupSettings], names: Collection[str]
) -> Iterator[DescriptionError]:
    """Yield an error for each entry of the description's `backups` that cannot work.

    `names` are the services and groups.
    """
    for name, settings in backups.items():
        path = ["backups", name]
        for problem in _find_problems(name, settings, list(names)):
            yield DescriptionError(f"{dotted(path)}{problem}", path)


def _find_problems(name: str, settings: BackupSettings, names: list[str]) -> Iterator[str]:
    if name == EVERYTHING and name not in names:
        yield from _find_problems_of_whole(settings)
    elif name not in names:
        suggestion = suggest_alternatives(name, [*names, EVERYTHING], "there are")
        yield f": there is no store, group or service {shown(name)!r}; {suggestion}"
    commands = settings.commands(name, {})
    if not commands["backup"]:
        yield " needs a command in `backup`."
    if not (commands["restore"] or commands["restore_files"]):
        yield (
            " needs `restore`, which loads a backup into a new, empty server, "
            "or `restore_files`, which fills the volume of a stopped one."
        )
    for service in settings.keep_entrypoint:
        if not any(service in by_service for by_service in commands.values()):
            yield f".keep_entrypoint has {shown(service)!r}, for which there is no command."
    if not all(path.startswith("/") and ".." not in path.split("/") for path in settings.folders):
        yield ".folder needs the whole path of a folder in a container, such as /backups."


def _find_problems_of_whole(settings: BackupSettings) -> Iterator[str]:
    if not settings.folders:
        yield " needs the `folder` of the backups, since the disaster takes all others."
    for key, commands in settings.commands("", {}).items():
        if "" in commands:
            yield f".{key} must say where its command runs, as in {{SERVICE: COMMAND}}."
