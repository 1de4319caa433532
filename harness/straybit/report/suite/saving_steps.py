"""The commands of `saving_commands.py` as the user gets them: as a script, or to paste. No I/O.

If they would do more than was asked for, they refuse to run until the user sets a variable.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from straybit.causes.changes import HostName, PinnedImage, StoreCommand
from straybit.causes.fix import Fix
from straybit.journal.unsaved import PendingUpdate, UnsavedData, UserContainer
from straybit.report.suite.later_files import write_check
from straybit.report.suite.saving_commands import (
    FOLDER,
    Stage,
    find_replaced,
    list_commands,
    list_update_commands,
)

TITLE = "Before the next `up`"
CONSENT = "GO_AHEAD"
"""The variable that lets the commands run in spite of a warning."""

_DONE = "Done. The new containers may still be starting."
_KEEP_FOLDER = f"Keep {FOLDER} until you have seen your data."
_AFTER_FAILURE = {
    Stage.PREPARE: f"Nothing is stopped or replaced. Rename any {FOLDER} of an earlier run.",
    Stage.SAVE: "Nothing is replaced, but services may be stopped.",
    Stage.REPLACE: f"Keep any {FOLDER}: it may have the only copy of your files.",
}
"""What the script says if a command fails, from each of these stages on."""
_RESUMING = """
first=${1:-1}
skip() { step=$1; [ "$step" -lt "$first" ]; }
fail() {
  echo "Step $step has failed. $advice"
  echo "Remove the cause without starting any container, and go on with: sh $0 $step"
}
trap 'fail >&2' EXIT"""
"""To begin anew would not do: a stop has emptied each tmpfs, and each store in memory."""


def merge_unsaved(parts: Iterable[UnsavedData]) -> UnsavedData:
    """Return all that several tests have found in one application."""
    parts = list(parts)
    containers: dict[str, UserContainer] = {}
    for one in (one for part in parts for one in part.containers):
        if one.is_in_memory or one.name not in containers:  # only some tests survey a store
            containers[one.name] = one
    pending = [part.pending for part in parts if part.pending is not None]
    return replace(
        next((part for part in parts if not part.is_unread), UnsavedData()),
        paths=tuple(dict.fromkeys(path for part in parts for path in part.paths)),
        precautions=tuple(dict.fromkeys(line for part in parts for line in part.precautions)),
        containers=tuple(containers.values()),
        pending=tuple(dict.fromkeys(one for part in pending for one in part)) if pending else None,
        is_unread=any(part.is_unread for part in parts),
    )


# -- for changes that the user makes ---------------------------------------------------------------


def describe_steps(unsaved: UnsavedData) -> list[str]:
    """Return the lines that follow `TITLE`, if there is anything to lose. Commands are indented."""
    commands = [command.text for command in list_update_commands(unsaved)]
    if not commands:
        return list(unsaved.precautions)
    warnings = []
    if unsaved.pending:
        warnings.append(
            f"{_describe_pending(unsaved.pending)} "
            f"Take that back first, or else agree to it with `{CONSENT}=yes`."
        )
        commands.insert(0, f': "${{{CONSENT}:?this would also apply your pending update}}"')
    *earlier, last = commands
    return [
        *unsaved.precautions,
        *warnings,
        "A new container loses what the old one has outside volumes. "
        "So make your changes, build your images, and then run this instead of `up`:",
        *(f"    {command} &&" for command in earlier),
        f"    {last}",
        f"If a step fails, go on from that step. {_KEEP_FOLDER}",
    ]


def _describe_pending(updates: Iterable[PendingUpdate]) -> str:
    phrases = "; and it ".join(update.phrase for update in updates)
    return f"These steps would also apply your pending update, which {phrases}."


# -- for the patch ---------------------------------------------------------------------------------


def list_warnings(unsaved: UnsavedData, fix: Fix) -> list[str]:
    """Return a sentence for each thing that the script of a fix would do besides applying it."""
    if unsaved.is_unread:
        return ["straybit could not list what your containers keep outside volumes."]
    services = find_replaced(unsaved, fix)
    warnings = []
    if services and unsaved.pending is None:
        warnings.append(
            f"These steps would also apply any change of yours to {', '.join(services)}. "
            "straybit only looks for those when it tests a copy."
        )
    updates = [one for one in unsaved.pending or () if one.service in services]
    pins = [change for change in fix.changes if isinstance(change, PinnedImage)]
    updates = [one for one in updates if PinnedImage(one.service, one.undoing_image) not in pins]
    if updates:
        warnings.append(_describe_pending(updates))
    containers = [one for one in unsaved.containers if one.service in services]
    return [*warnings, *dict.fromkeys(_list_losses(containers, fix))]


def _list_losses(containers: Sequence[UserContainer], fix: Fix) -> Iterator[str]:
    saved = {step.service for step in fix.steps if isinstance(step, StoreCommand)}
    for one in containers:
        if one.is_in_memory and one.service not in saved:
            yield f"{one.service} keeps its data only in memory, so these steps would empty it."
        if one.needed_host_name and HostName(one.service, one.needed_host_name) not in fix.changes:
            yield f"{one.service} would get another host name, and not find its data."


def write_script(unsaved: UnsavedData, fix: Fix) -> str:
    """Return the script for `sh` that applies a fix to the containers, once the files have it."""
    lines = [
        "#!/bin/sh",
        "# Replace the containers that the patch changes, and keep their data.",
        "# Apply the patch first, and run this in the folder where you ran straybit.",
        "set -e",
    ]
    if warnings := list_warnings(unsaved, fix):
        refusal = [*warnings, f"Nothing was done. To go on anyway, set {CONSENT}=yes."]
        lines += ["", f'if [ "${CONSENT}" != yes ]; then']
        lines += [f"  printf '%s\\n' {shlex.quote(sentence)} >&2" for sentence in refusal]
        lines += ["  exit 1", "fi"]
    lines += write_check(unsaved, find_replaced(unsaved, fix))

    commands = list_commands(unsaved, fix)
    advice = dict(_AFTER_FAILURE)
    lines.append(_RESUMING)
    for number, command in enumerate(commands, 1):
        if sentence := advice.pop(command.stage, ""):
            lines += ["", f"advice={shlex.quote(sentence)}"]
        lines.append(f"skip {number} || {command.text}")

    has_folder = any(command.stage is Stage.RESTORE for command in commands)
    closing = f"{_DONE} {_KEEP_FOLDER}" if has_folder else _DONE
    return "\n".join([*lines, "", "trap - EXIT", f"echo {shlex.quote(closing)}", ""])
