"""Where each value of a YAML text stands, and what the text means.

The library's own nodes will not do: an alias has the place of its anchor there.
"""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from ruamel.yaml import YAML, events
from ruamel.yaml.error import YAMLError

_MERGE_KEY = "<<"
_NULLS = ("", "~", "null", "Null", "NULL")


class PatchError(Exception):
    """An error for a change that straybit cannot write into a compose file.

    The message is a clause that says why.
    """


class Kind(Enum):
    """The kind of a YAML node."""

    SCALAR = auto()
    LIST = auto()
    MAPPING = auto()
    ALIAS = auto()


@dataclass(frozen=True, kw_only=True)
class Node:
    """A parsed YAML value with its position in the text, from the index `start` to `end`.

    That range includes the value's anchor and its tag.
    `meaning` has dictionaries, lists, strings and None, with all aliases and merges resolved.
    The `children` of a mapping are its own keys and values in turn.
    """

    kind: Kind
    start: int
    end: int
    meaning: Any
    tag: str = ""
    is_flow: bool = False
    children: Sequence[Node] = ()

    @property
    def entries(self) -> list[tuple[Node, Node]]:
        """The pairs of key and value nodes of a YAML mapping; empty for any other node."""
        if self.kind is not Kind.MAPPING:
            return []
        return list(zip(self.children[::2], self.children[1::2], strict=True))

    def find(self, name: str | int) -> tuple[Node, Node] | None:
        """Look up a key in a YAML mapping, or an index in a list; return None if it is missing.

        Return the nodes of the key and its value, or twice that of the item.
        Merged keys do not count.
        """
        if isinstance(name, int):
            return (self.children[name],) * 2 if self.kind is Kind.LIST else None
        return next((entry for entry in self.entries if entry[0].meaning == name), None)


def parse(text: str) -> Node:
    """Parse one YAML document into a tree of nodes with positions. Raises PatchError."""
    text = text.replace("\t", " ")  # the library allows fewer tabs than compose
    try:
        with warnings.catch_warnings(action="ignore"):
            stream = list(YAML(typ="base", pure=True).parse(text))
    except YAMLError:
        raise PatchError("straybit cannot parse it") from None
    if sum(isinstance(event, events.DocumentStartEvent) for event in stream) > 1:
        raise PatchError("it has several documents")
    if not (content := stream[2:-2]):
        return Node(kind=Kind.SCALAR, start=0, end=0, meaning=None)
    return _Builder(text, iter(content[1:])).build(content[0], after=0)


class _Builder:
    def __init__(self, text: str, stream: Iterator[Any]) -> None:
        self._text = text
        self._stream = stream
        self._anchors: dict[str, Any] = {}

    def build(self, event: Any, *, after: int) -> Node:  # noqa: ANN401 - the library has no types
        """Build the syntax tree of the YAML value that begins with the given event of the parser.

        `after` is the index in the text at which the preceding value ends.
        """
        start, end = event.start_mark.index, event.end_mark.index
        if isinstance(event, events.AliasEvent):
            if event.anchor not in self._anchors:
                raise PatchError("straybit cannot parse it")
            return Node(kind=Kind.ALIAS, start=start, end=end, meaning=self._anchors[event.anchor])
        if isinstance(event, events.ScalarEvent):
            if start == end:  # the library places a missing value at whatever follows
                start = end = self._text.find(":", after, end) + 1 or after
            meaning = None if not event.style and event.value in _NULLS else event.value
            node = Node(
                kind=Kind.SCALAR, start=start, end=end, meaning=meaning, tag=event.tag or ""
            )
        else:
            node = self._build_collection(event)
        if event.anchor:
            self._anchors[event.anchor] = node.meaning
        return node

    def _build_collection(self, opening: Any) -> Node:  # noqa: ANN401 - the library has no types
        children: list[Node] = []
        start = end = opening.start_mark.index
        while not isinstance(event := next(self._stream), events.CollectionEndEvent):
            children.append(self.build(event, after=end))
            end = children[-1].end
        is_list = isinstance(opening, events.SequenceStartEvent)
        meanings = [child.meaning for child in children]
        return Node(
            kind=Kind.LIST if is_list else Kind.MAPPING,
            start=start,
            end=event.end_mark.index if opening.flow_style else end,
            meaning=meanings if is_list else _merge(meanings[::2], meanings[1::2]),
            tag=opening.tag or "",
            is_flow=bool(opening.flow_style),
            children=children,
        )


def _merge(keys: Sequence[Any], values: Sequence[Any]) -> dict[str, Any]:
    """Return a YAML mapping as a dictionary, with its `<<` merge keys resolved.

    Its own keys override the merged ones, and an earlier merge a later one.
    """
    own = dict(zip(map(str, keys), values, strict=True))
    merged = own.pop(_MERGE_KEY, [])
    for other in merged if isinstance(merged, list) else [merged]:
        if not isinstance(other, dict):
            raise PatchError("straybit cannot parse it")
        own = other | own
    return own
