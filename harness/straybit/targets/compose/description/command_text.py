"""Detect a description's commands that YAML refuses or changes, or that are for another shell.

The messages show the form that works. They never quote a command, which may contain a password.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from itertools import pairwise

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.description.errors import shown
from straybit.targets.compose.description.source import Scalar

BACKUP_KEYS = ("backup", "restore_files", "restore")
_COMMAND_KEYS = (*Description().commands, *BACKUP_KEYS)

_ENTRY = re.compile(r"(?P<indent> *)(?P<key>\w[\w./-]*):(?: +(?P<value>.*))?")
_FOR_CMD = re.compile(r'^\s*curl(\.exe)? (\^"|.* \^ *$|.* \^ +-)', re.MULTILINE)
"""Matches a browser's "Copy as cURL (cmd)", whose escape is `^`."""
_CMD_ADVICE = (
    'is written for cmd on Windows. In your browser, choose "Copy as cURL (bash)" or "(POSIX)"'
)
_ASSIGNMENT = re.compile(r"\w+=\"?\$+\(.*\)\"?")
_UNFINISHED = re.compile(r"([&|;({]|\b(do|then|else))$")


def find_unreadable_command(text: str) -> str:
    """Explain the first command in a description's text that is not valid YAML, or return ""."""
    for number, path, lines in _list_entries(text):
        is_command = path[0] == KEY and any(key in _COMMAND_KEYS for key in path[-2:])
        if not is_command or _is_yaml("\n".join(lines)):
            continue
        keys = path[-1:] if path[-1] in _COMMAND_KEYS else path[-2:]
        value = "\n".join(lines).partition(":")[2].strip()
        command = f"line {number} has a command for `{keys[0]}`"
        if _FOR_CMD.search(value.lstrip("|")):
            return f"{command} that {_CMD_ADVICE}, and then {_describe_block(path[-1])}."
        key = "SERVICE" if value.startswith("{") else path[-1]
        without_braces = " leave the braces out, and" if value.startswith("{") else ""
        return f"{command} that is no valid YAML:{without_braces} {_describe_block(key)}."
    return ""


def why_unusable(command: str, key: str, written: Scalar | None) -> str:
    """Return why a command in a YAML file would not run as the user typed it, or "".

    The result continues a sentence that names the command. `key` is its YAML key, and `written` is
    its spelling in the file, if that is known.
    """
    if _FOR_CMD.search(command):
        return _CMD_ADVICE
    if written is None or written.spelling.startswith("|"):
        return ""
    is_cut = not written.is_quoted and written.rest_of_line.lstrip().startswith("#")
    if is_cut and _has_open_quote(written.text):
        return f"ends at a #, which YAML takes for a comment: {_describe_block(key)}"
    if _needs_line_breaks(written):
        return f"has several lines, which YAML joins into one: {_describe_block(key)}"
    return ""


def _describe_block(key: str) -> str:
    return f"write `{shown(key)}: |`, and below it the command, with all its lines indented further"


def _list_entries(text: str) -> Iterator[tuple[int, list[str], Sequence[str]]]:
    """Yield the line number, key path and lines of each YAML entry with a value on its first line.

    The text may be invalid YAML, so an entry ends only at a key that is not indented further.
    """
    lines = text.split("\n")
    entries = {
        index: match for index, line in enumerate(lines) if (match := _ENTRY.fullmatch(line))
    }
    parents: dict[int, str] = {}
    end = 0
    for index, entry in entries.items():
        if index < end:
            continue
        indent = len(entry["indent"])
        parents = {depth: key for depth, key in parents.items() if depth < indent}
        parents[indent] = entry["key"]
        if entry["value"]:
            later = (one for one in entries if one > index)
            end = next((one for one in later if len(entries[one]["indent"]) <= indent), len(lines))
            yield index + 1, list(parents.values()), lines[index:end]


def _is_yaml(text: str) -> bool:
    try:
        list(YAML(typ="base", pure=True).parse(text.replace("\t", " ")))
    except YAMLError:
        return False
    return True


def _has_open_quote(command: str) -> bool:
    try:
        shlex.split(command)
    except ValueError:
        return True
    return False


def _needs_line_breaks(written: Scalar) -> bool:
    """Return whether YAML has folded into one line what should be separate lines of a script.

    Folding one long command is fine, so this needs a backslash, or the start of another command.
    """
    lines = [line.strip() for line in written.spelling.split("\n") if line.strip()]
    lines = lines[1:] if written.spelling.startswith(">") else lines
    folded = written.text.replace("\a", "")  # the library marks each fold
    for line, following in pairwise(lines):
        if f"{line[-1]} {following.split()[0]}" not in folded or _UNFINISHED.search(line):
            continue
        repeats_program = following.split()[0] == lines[0].split()[0]
        if line.endswith("\\") or repeats_program or _ASSIGNMENT.fullmatch(line):
            return True
    return False
