"""Draft `backups` as a comment. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from straybit.targets.compose.description.backups import EVERYTHING
from straybit.targets.compose.description.blanks import BLANK_COMMAND
from straybit.targets.compose.drafting.seen import SuggestedBackup
from straybit.targets.compose.drafting.yaml_text import comment, scalar, script_lines

_PURPOSE = (
    "To test that your backup restores, mount a volume at `folder`, and remove the `#` below. "
    "These are the usual commands; put in your own, if you have any."
)
_WITH_FILES = (
    f"A backup of a store has none of your files. To test all that a lost machine takes, call the "
    f"entry `{EVERYTHING}`, and name the service of each command: backup: {{SERVICE: COMMAND}}"
)


def backup_lines(
    stores: Mapping[str, SuggestedBackup], *, jobs: Sequence[str], has_files: bool
) -> Iterator[str]:
    """`jobs` look as if they took backups. A user's script may prune old ones, so none is run."""
    if not stores:
        return
    yield from comment(_PURPOSE)
    if has_files:
        yield from comment(_WITH_FILES)
    if names := list(map(scalar, jobs)):
        yield from comment(
            f"Your backup job may be {' or '.join(names)}. "
            f"To run a command there, write backup: {{{names[0]}: {BLANK_COMMAND}}}"
        )
    for name, suggestion in stores.items():
        if suggestion.why_none:
            yield from comment(f"The usual commands do not fit {name}: {suggestion.why_none}.")
        elif suggestion.user:
            yield from comment(f"{name} runs as {suggestion.user}, who must own that volume.")
    yield "# backups:"
    for name, suggestion in stores.items():
        yield f"#   {scalar(name)}:"
        yield "#     folder: /backups"
        yield from (f"#   {line}" for line in _command_lines(suggestion))


def _command_lines(suggestion: SuggestedBackup) -> Iterator[str]:
    if suggestion.why_none:
        suggestion = SuggestedBackup(backup=BLANK_COMMAND, restore=BLANK_COMMAND)
    scripts = {
        "backup": suggestion.backup,
        "restore_files": suggestion.restore_files,
        "restore": suggestion.restore,
    }
    for key, script in scripts.items():
        if isinstance(script, Mapping):
            yield f"  {key}:"
            for service, own in script.items():
                yield from (f"  {line}" for line in script_lines(service, own))
        elif script:
            yield from script_lines(key, script)
