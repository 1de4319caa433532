"""Draft `backups` as a comment. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from straybit.quoting.phrases import join_phrases
from straybit.targets.compose.description.backups import EVERYTHING
from straybit.targets.compose.description.blanks import BLANK_COMMAND
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.drafting.file_backups import (
    FOLDER,
    FileBackup,
    find_own_places,
    name_place,
)
from straybit.targets.compose.drafting.seen import SeenApplication, SuggestedBackup
from straybit.targets.compose.drafting.yaml_text import comment, scalar, script_lines

MAX_NAMED_PLACES = 3

_PURPOSE = (
    "To test that your backup restores, mount a volume at `folder`, and remove the `#` below. "
    "These are the usual commands; put in your own, if you have any."
)


class LackingStore(NamedTuple):
    """A store for which the description has no backup commands, with the commands to suggest."""

    nodes: Sequence[str]
    usual: SuggestedBackup


class BackupDraft:
    """Drafts the backup and restore commands that a description lacks under its key `backups`.

    There is one entry for each store, and one called `everything` for the application's files and
    SQLite databases. If that entry exists, the commands of each store with a single node go into
    it.
    """

    def __init__(self, seen: SeenApplication, stores: Mapping[str, LackingStore]) -> None:
        self._seen = seen
        self._stores = stores
        self._places = _find_lacking_places(seen)
        lasting = [place for place in self._places if place.survives]
        self._files = FileBackup.for_each_service(seen, lasting)
        self._included = {
            name: store
            for name, store in stores.items()
            if self._places and len(store.nodes) == 1 and not store.usual.why_none
        }
        self._separate = [name for name in stores if name not in self._included]

    @property
    def subjects(self) -> dict[str, str]:
        """A phrase that says which data each suggested backup covers, by the backup's name."""
        subjects = {name: name for name in self._separate}
        if places := self._places:
            phrases = [*self._included, *map(name_place, places[:MAX_NAMED_PLACES])]
            if len(places) > MAX_NAMED_PLACES:
                phrases.append(f"{len(places) - MAX_NAMED_PLACES} more")
            subjects[EVERYTHING] = join_phrases(phrases)
        return subjects

    def lines(self) -> Iterator[str]:
        """Yield the YAML comment that suggests backup commands for a drafted description.

        A user's script may prune old backups, so none of the commands has been run.
        """
        entries = {name: self._stores[name].usual for name in self._separate}
        if self._places:
            entries[EVERYTHING] = self._suggest_everything()
        if not entries:
            return
        for remark in (_PURPOSE, *self._remarks_on_stores(), *self._remarks_on_files()):
            yield from comment(remark)
        yield "# backups:"
        for name, suggestion in entries.items():
            yield f"#   {scalar(name)}:"
            yield f"#     folder: {FOLDER}"
            yield from (f"#   {line}" for line in _command_lines(suggestion))

    def _suggest_everything(self) -> SuggestedBackup:
        """Return the commands that back up and restore all of an application's stores and files.

        The stores come first, so that each file which a row names is in the backup, too.
        """
        usual = {store.nodes[0]: store.usual for store in self._included.values()}
        backup: dict[str, str] = {}
        restore_files: dict[str, str] = {}
        restore: dict[str, str] = {}
        for service, commands in usual.items():
            backup |= _by_service(service, commands.backup)
            restore_files |= _by_service(service, commands.restore_files)
            restore |= _by_service(service, commands.restore)
        for service in dict.fromkeys(place.service for place in self._places):
            files = self._files.get(service)
            backup[service] = files.backup_script() if files else BLANK_COMMAND
            restore_files[service] = files.restore_script() if files else BLANK_COMMAND
        return SuggestedBackup(backup=backup, restore_files=restore_files, restore=restore)

    def _remarks_on_stores(self) -> Iterator[str]:
        seen = self._seen
        nodes = {service for cluster in seen.known for service in cluster.services}
        if jobs := [scalar(name) for name in seen.backup_jobs if name not in nodes]:
            yield (
                f"Your backup job may be {' or '.join(jobs)}. "
                f"To run a command there, write backup: {{{jobs[0]}: {BLANK_COMMAND}}}"
            )
        for name, (_, usual) in self._stores.items():
            if usual.why_none:
                yield f"The usual commands do not fit {name}: {usual.why_none}."
            elif usual.user:
                yield f"{name} runs as {usual.user}, who must own that volume."

    def _remarks_on_files(self) -> Iterator[str]:
        if self._places and (others := [*self._separate, *self._seen.backed_up]):
            yield f"`{EVERYTHING}` also loses {join_phrases(others)}, so add those commands to it."
        for service, files in self._files.items():
            if files.programs:
                yield f"The commands need {join_phrases(files.programs)} in the image of {service}."
        for place in self._places:
            if not place.survives:
                yield f"First give {name_place(place)} a named volume. A restore needs one."


def _find_lacking_places(seen: SeenApplication) -> list[DataPlace]:
    """Return the data folders and SQLite files for which the description has no backup commands."""
    if EVERYTHING in (*seen.backed_up, *seen.services, *seen.description.groups):
        return []
    return [place for place in find_own_places(seen) if place.service not in seen.backed_up]


def _by_service(service: str, script: str | Mapping[str, str]) -> dict[str, str]:
    if isinstance(script, Mapping):
        return dict(script)
    return {service: script} if script else {}


def _command_lines(suggestion: SuggestedBackup) -> Iterator[str]:
    if suggestion.why_none:
        suggestion = SuggestedBackup(backup=BLANK_COMMAND, restore=BLANK_COMMAND)
    scripts = {
        "backup": suggestion.backup,
        "restore_files": suggestion.restore_files,
        "restore": suggestion.restore,
    }
    for key, script in scripts.items():
        if script and isinstance(script, str):
            yield from script_lines(key, script)
        elif script and isinstance(script, Mapping):
            yield f"  {key}:"
            for service, own in script.items():
                yield from (f"  {line}" for line in script_lines(service, own))
