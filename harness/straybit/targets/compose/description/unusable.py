"""Explain why compose cannot read a file, or reads less than its author meant.

Compose decides what is valid. These functions only find better words for its verdict.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from difflib import get_close_matches
from pathlib import Path

from ruamel.yaml.reader import ReaderError

from straybit.targets.compose.description.command_text import find_unreadable_command
from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.description.files import (
    FOR_KEY,
    decode_yaml,
    read_text,
    read_without_comments,
)
from straybit.targets.compose.description.links import Model

MIN_SIMILARITY = 0.85
"""How similar a key must be to `x-straybit` to count as a typo. `x-straybit-old` has 0.83."""

_ODD_SPACE = re.compile(r"\s*?([\w.-]+:)?(?P<space>[^\S \t])")
"""Matches an unusual space that YAML reads as text, in the indentation or after a key."""
_TAB = re.compile(r" *\t\s*\S")
_YAML_ERROR = re.compile(r"(?<![\w.])yaml(:| load error)")


def explain_error(message: str, reason: str, files: Sequence[Path]) -> str:
    """Return a clearer message for a compose error if the compose files show its cause, or ""."""
    for file in files:
        if problem := why_unreadable(file):
            return f"{os.path.relpath(file)} {problem}"
    for file in files:
        if problem := _find_wrong_line(read_without_comments(file), reason):
            return f"{message}. In {os.path.relpath(file)}, {problem}"
    for file in files if _YAML_ERROR.search(reason) else ():
        if problem := find_unreadable_command(read_text(file)):
            return f"{message}. In {os.path.relpath(file)}, {problem}"
    if len(files) == 1 and (problem := why_empty(files[0])):  # an override may be empty
        return f"{os.path.relpath(files[0])} {problem}"
    return ""


def why_empty(file: Path) -> str:
    """Return the end of an error message for a YAML file without content, or else "".

    The result continues a sentence that names the file. Comments are no content.
    """
    is_empty = file.is_file() and not read_without_comments(file).strip()
    return "is empty, or has only comments." if is_empty else ""


def why_unreadable(file: Path) -> str:
    """Return why a file cannot be read as text, such as `is a folder, not a file.`, or "".

    The result continues a sentence that names the file.
    """
    if file.is_dir():
        return "is a folder, not a file."
    if file.exists() and not file.is_file():
        return ""  # a pipe, which compose has read
    try:
        data = file.read_bytes()
        decode_yaml(data)
    except OSError as error:
        return f"cannot be opened: {error.strerror}."
    except ReaderError as error:
        return f"is not UTF-8 text: {_describe_character(error, data)}. Save it as UTF-8."
    return ""


def _describe_character(error: ReaderError, data: bytes) -> str:
    if error.encoding == "unicode":  # it was decoded, and YAML does not allow it
        return f"it has the control character {error.character:#04x}"
    line = data.count(b"\n", 0, error.position) + 1
    return f"line {line} has the byte {error.character:#04x}"


def _find_wrong_line(text: str, reason: str) -> str:
    for number, line in enumerate(text.split("\n"), start=1):
        if odd := _ODD_SPACE.match(line):
            return f"line {number} has the space U+{ord(odd['space']):04X}. Use plain spaces."
        if line.startswith("```"):
            return f"line {number} is a fence of Markdown. Remove it."
        if _TAB.match(line) and _YAML_ERROR.search(reason):  # a tab is valid inside a script
            return f"line {number} is indented with a tab. Use spaces."
        key, colon, _ = line.partition(":")
        if key[:1] == " " and key.strip() in (KEY, FOR_KEY) and _YAML_ERROR.search(reason):
            return f"line {number} has an indented `{key.strip()}`. Move it to the top level."
        if colon and key in Description.__struct_fields__ and re.search(rf"\b{key}\b", reason):
            return f"line {number} has `{key}` at the top level. Indent it under {KEY}."
    return ""


def misspelling_of(key: str, model: Model) -> str:
    """Return the top-level key of a compose file that looks like a misspelling of `key`, or ""."""
    if key in model:
        return ""
    others = {name.lower(): name for name in model if name not in (KEY, FOR_KEY)}
    matches = get_close_matches(key, others, n=1, cutoff=MIN_SIMILARITY)
    return others[matches[0]] if matches else ""


def why_no_services(model: Model, files: Sequence[Path]) -> str:
    """Explain why files without services look like a faulty description file, or return ""."""
    names = " and ".join(map(os.path.relpath, files))
    if wrong := misspelling_of(FOR_KEY, model):
        return f"{names} has no services, and no {FOR_KEY}. Write that instead of `{wrong}`."
    if KEY in model:
        return (
            f"{names} has {KEY}, but no services. If it describes a compose file, name that file "
            f"with `{FOR_KEY}: PATH` at the top level, without indentation."
        )
    return ""
