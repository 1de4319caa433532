"""Where and how a value is written in YAML files. Only compose decides what it means."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

from straybit.targets.compose.description.files import read_text

_MERGE_KEY = "<<"


@dataclass(frozen=True, repr=False)
class Scalar:
    """A value as it is written.

    `text` is what its quotes enclose. `spelling` also has these quotes, an anchor and a tag.
    """

    text: str
    spelling: str
    is_quoted: bool
    rest_of_line: str


@dataclass(frozen=True)
class Entry:
    """A key or an item. It has no `scalar` if its value is a list or a mapping."""

    file: Path
    line: int
    scalar: Scalar | None

    @property
    def place(self) -> str:
        """Such as `line 6 of straybit.yaml`."""
        return f"line {self.line} of {os.path.relpath(self.file)}"


class Source:
    """Some files, of which a later one overrides the earlier ones. Invalid files are ignored."""

    def __init__(self, files: Sequence[Path]) -> None:
        self._documents: list[tuple[Path, str, yaml.Node]] = []
        for file in files:
            text = read_text(file).replace("\t", " ")  # PyYAML allows fewer tabs than compose
            try:
                roots = list(yaml.compose_all(text, yaml.BaseLoader))
            except yaml.YAMLError:
                continue
            self._documents += [(file, text, root) for root in roots]

    def find(self, path: Sequence[str]) -> Entry | None:
        """Return the entry at these keys. The key of an item in a list is its own text."""
        for file, text, root in reversed(self._documents):
            if nodes := _descend(root, path):
                key, value = nodes
                is_scalar = isinstance(value, yaml.ScalarNode)
                line = (value if is_scalar else key).start_mark.line + 1
                return Entry(file, line, _as_scalar(value, text) if is_scalar else None)
        return None

    def find_nearest(self, path: Sequence[str]) -> Entry | None:
        """Return the entry at these keys, or else the closest one above it."""
        entries = (self.find(path[:length]) for length in range(len(path), 0, -1))
        return next(filter(None, entries), None)


def _descend(root: yaml.Node, path: Sequence[str]) -> tuple[yaml.Node, yaml.Node] | None:
    entry = root, root
    for name in path:
        matches = [(key, value) for key, value in _children(entry[1]) if key.value == name]
        if not matches:
            return None
        entry = matches[0]
    return entry


def _children(node: yaml.Node) -> Iterator[tuple[yaml.Node, yaml.Node]]:
    """Yield keys and values. A mapping's own come before those that it merges."""
    if isinstance(node, yaml.SequenceNode):
        yield from ((item, item) for item in node.value)
    elif isinstance(node, yaml.MappingNode):
        yield from node.value
        for key, value in node.value:
            if key.value == _MERGE_KEY:
                for merged in value.value if isinstance(value, yaml.SequenceNode) else [value]:
                    yield from _children(merged)


def _as_scalar(node: yaml.Node, text: str) -> Scalar:
    start, end = node.start_mark.index, node.end_mark.index
    return Scalar(
        text=node.value,
        spelling=text[start:end],
        is_quoted=bool(getattr(node, "style", None)),
        rest_of_line=text[end:].partition("\n")[0],
    )
