"""The edits that give the command of a store's server another flag. They raise PatchError."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from posixpath import basename

from straybit.causes.changes import StoreFlag
from straybit.quoting.dollars import escape_dollars
from straybit.targets.compose.patching.document import Document, Path
from straybit.targets.compose.patching.stack import Stack
from straybit.targets.compose.patching.tree import PatchError

_VALUE = re.compile(r"\w+$")


def add_flag(stack: Stack, flag: StoreFlag, image_command: Sequence[str]) -> Stack:
    """Return the compose files with a flag added to the command of a store's server.

    Raises PatchError if the command is a shell or a script, which might ignore the flag.
    The official images pass on a command that has only flags.
    """
    service = flag.service
    file, path = stack.find_last(service, "command"), ("services", service, "command")
    command = stack.get(path)
    stack.refuse_tags(("services", service, "entrypoint"))
    if entrypoint := stack.get(("services", service, "entrypoint")):
        if basename(_first_word(entrypoint)) not in flag.programs:
            raise PatchError(f"the `entrypoint` of {service} may not pass it on")
        image_command = ()
    else:
        program = _first_word(image_command if command is None else command)
        if not (program.startswith("-") or basename(program) in flag.programs):
            raise PatchError(f"the command of {service} is not the server itself")

    if command is None:
        words = [*map(escape_dollars, image_command), *flag.arguments]
        return stack.edit(file, lambda document: document.set(path, words))
    if isinstance(command, str):
        return stack.edit(file, lambda document: document.reword(path, partial(_add_to_text, flag)))
    return stack.edit(file, partial(_add_to_list, flag, path))


def _first_word(command: str | Sequence[str]) -> str:
    words = command.split() if isinstance(command, str) else command
    return str(words[0]) if words else ""


def _pattern_of(flag: StoreFlag) -> re.Pattern[str]:
    """Return a regular expression for a server's command-line flag, with any simple value.

    It takes `_` and `-` in the flag's name alike, as MySQL does.
    """
    stem = re.escape(_VALUE.sub("", " ".join(flag.arguments)))
    stem = re.sub(r"(?<=\w)(\\-|_)", "[-_]", stem)
    return re.compile(rf"(?<!\S){stem}\w+(?!\S)")


def _add_to_text(flag: StoreFlag, command: str) -> str:
    arguments = " ".join(flag.arguments)
    replaced, count = _pattern_of(flag).subn(arguments, command)
    if count:
        return replaced
    end = len(command.rstrip())
    return f"{command[:end]} {arguments}{command[end:]}"


def _add_to_list(flag: StoreFlag, path: Path, document: Document) -> Document:
    words, length = list(map(str, document.get(path))), len(flag.arguments)
    for end in range(len(words), length - 1, -1):
        if _pattern_of(flag).fullmatch(" ".join(words[end - length : end])):
            return document.set((*path, end - 1), flag.arguments[-1])
    for word in flag.arguments:
        document = document.append(path, word)
    return document
