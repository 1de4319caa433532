"""Explanations of the ids and terms in a message. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

_NOTES = {
    re.compile(r"sb(?:data|key)[0-9a-f]{8}"): (
        "(sbdata... is a value that straybit wrote, and sbkey... with the same digits is its key.)"
    ),
    re.compile(r"sbhot[0-9a-f]{8}"): (
        "(sbhot... is a key of the mixed workload, and v7 is the seventh value sent to it.)"
    ),
    re.compile(r"` in the description"): (
        "(The description is the straybit.yaml beside your tests, or x-straybit in a compose file.)"
    ),
    re.compile(r"(?<![\w/])[1-3]/[^\s/]+/(?:up|down)/"): (
        "(A flip id reads FORMAT/CALLER:CALLEE/DIRECTION/WHAT TO CHANGE; up is towards the callee.)"
    ),
}


def explain_ids(lines: Iterable[str]) -> Iterator[str]:
    """Yield the lines, and a note after the first one with each kind of id."""
    unexplained = dict(_NOTES)
    for line in lines:
        yield line
        for pattern in list(unexplained):
            if pattern.search(line):
                yield unexplained.pop(pattern)


def notes_on_ids(text: str) -> list[str]:
    """Return the notes alone, to put below a table."""
    return [note for pattern, note in _NOTES.items() if pattern.search(text)]
