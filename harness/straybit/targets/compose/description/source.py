"""Find where and how a value is written in YAML files. Only compose decides what it means."""

from __future__ import annotations

import os
import warnings
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError
from ruamel.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode

from straybit.targets.compose.description.files import read_text

_MERGE_KEY = "<<"


@dataclass(frozen=True, repr=False)
class Scalar:
    """A YAML value as it is written in its file.

    `text` is what its quotes enclose. `spelling` also has these quotes, an anchor and a tag.
    """

    text: str
    spelling: str
    is_quoted: bool
    rest_of_line: str


@dataclass(frozen=True)
class Entry:
    """The file and line of a key or list item in YAML, and its value as it is written.

    It has no `scalar` if its value is a list or a mapping.
    """

    file: Path
    line: int
    scalar: Scalar | None

    @property
    def place(self) -> str:
        """Where a YAML entry is written, for a message, such as `line 6 of straybit.yaml`."""
        return f"line {self.line} of {os.path.relpath(self.file)}"


class Source:
    """Finds the file and line at which a key is written in YAML files, for error messages.

    A later file overrides the earlier ones. Invalid files are ignored.
    """

    def __init__(self, files: Sequence[Path]) -> None:
        self._documents: list[tuple[Path, str, Node]] = []
        for file in files:
            text = read_text(file).replace("\t", " ")  # the library allows fewer tabs than compose
            try:
                with warnings.catch_warnings(action="ignore"):  # such as of a reused anchor
                    roots = list(YAML(typ="base", pure=True).compose_all(text))
            except YAMLError:
                continue
            self._documents += [(file, text, root) for root in roots]

    def find(self, path: Sequence[str]) -> Entry | None:
        """Return where the YAML entry with the given path of keys is written, or None.

        The key of an item in a list is its own text.
        """
        for file, text, root in reversed(self._documents):
            if nodes := _descend(root, path):
                return _as_entry(file, text, *nodes)
        return None

    def find_nearest(self, path: Sequence[str]) -> Entry | None:
        """Return where a YAML entry is written, or else its closest ancestor that exists."""
        entries = (self.find(path[:length]) for length in range(len(path), 0, -1))
        return next(filter(None, entries), None)


def _descend(root: Node, path: Sequence[str]) -> tuple[Node, Node] | None:
    entry = root, root
    for name in path:
        matches = [(key, value) for key, value in _children(entry[1]) if key.value == name]
        if not matches:
            return None
        entry = matches[0]
    return entry


def _children(node: Node) -> Iterator[tuple[Node, Node]]:
    """Yield the keys and values of a parsed YAML mapping, then those that it merges with `<<`.

    For a YAML list, each item is both the key and the value.
    """
    if isinstance(node, SequenceNode):
        yield from ((item, item) for item in node.value)
    elif isinstance(node, MappingNode):
        yield from node.value
        for key, value in node.value:
            if key.value == _MERGE_KEY:
                for merged in value.value if isinstance(value, SequenceNode) else [value]:
                    yield from _children(merged)


def _as_entry(file: Path, text: str, key: Node, value: Node) -> Entry:
    if not isinstance(value, ScalarNode):
        return Entry(file, key.start_mark.line + 1, None)
    line, start, end = value.start_mark.line, value.start_mark.index, value.end_mark.index
    if start == end:  # the library places a missing value at whatever follows
        line = key.start_mark.line
        start = end = text.find(":", key.end_mark.index) + 1
    scalar = Scalar(
        text=value.value,
        spelling=text[start:end],
        is_quoted=bool(value.style),
        rest_of_line=text[end:].partition("\n")[0],
    )
    return Entry(file, line + 1, scalar)
