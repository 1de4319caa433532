"""Edits of a YAML text that leave all other bytes alone.

A library that loads and dumps a file changes its quotes, its indentation and its line breaks.
So the parser only says where things are, and an edit is one of text.
Each result is parsed again, and must mean exactly the old text and the change.
That also refuses the edit of an anchor, which shows in each of its aliases.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from straybit.targets.compose.patching.spelling import (
    Value,
    as_parsed,
    spell_after_colon,
    spell_block_entry,
    spell_flow_entry,
    spell_inline,
)
from straybit.targets.compose.patching.tree import Kind, Node, PatchError, parse

Path = tuple[str | int, ...]
"""The keys and the indexes that lead to a value."""

SHARED = "that setting is shared through a YAML anchor"
_UNUSUAL = "straybit cannot edit that part of the file without changing something else"
_COMMENT = re.compile(r"(^|\s)#")
_PROPERTIES = re.compile(r"(?:[&!]\S*\s+|#.*\s+)*")
"""The anchor and the tag of a node, with any comments between them and its content."""


class Document:
    """The text of a YAML document, with edits that keep its formatting and comments.

    Each edit returns a new `Document`. The constructor and the edits raise PatchError.
    """

    def __init__(self, text: str) -> None:
        self.text = text
        self._root = parse(text)
        self._newline = "\r\n" if 2 * text.count("\r\n") > text.count("\n") else "\n"

    # -- reading -----------------------------------------------------------------------------------

    def get(self, path: Path) -> Any:  # noqa: ANN401 - like `Node.meaning`
        """Return the parsed value at a path of keys in the YAML document, or None."""
        value = self._root.meaning
        for name in path:
            if isinstance(value, list) and isinstance(name, int):
                value = value[name]
            else:
                value = value.get(name) if isinstance(value, dict) else None
        return value

    def list_tags(self, path: Path) -> list[str]:
        """Return the YAML tags, such as `!reset`, along a path of keys."""
        return [value.tag for _, value in self._descend(path) if value.tag]

    def is_inherited(self, path: Path) -> bool:
        """Return whether the existing value at a path comes from a YAML alias or merge key."""
        entries = self._descend(path)
        return len(entries) <= len(path) or entries[-1][1].kind is Kind.ALIAS

    def _descend(self, path: Path) -> list[tuple[Node, Node]]:
        """Return the YAML entries along a path of keys, starting with the root.

        Stop early at a key that is not written out there, such as one that comes from an alias.
        """
        entries = [(self._root, self._root)]
        for name in path:
            if (entry := entries[-1][1].find(name)) is None:
                break
            entries.append(entry)
        return entries

    def _find(self, path: Path) -> tuple[Node, Node]:
        if self.is_inherited(path):
            raise PatchError(SHARED)
        return self._descend(path)[-1]

    # -- edits -------------------------------------------------------------------------------------

    def set(self, path: Path, value: Value) -> Document:
        """Return the YAML document with a new value at a path of keys.

        The mappings that lead to it are added if they are missing.
        """
        parent, name = path[:-1], path[-1]
        if value is not None and self.get(path) == as_parsed(value):
            return self
        if self.get(parent) is None:
            return self.set(parent, {str(name): value})
        _, holder = self._find(parent)
        if entry := holder.find(name):
            texts: Iterable[str] = [self._replace(*entry, value, in_flow=holder.is_flow)]
        elif holder.is_flow:
            texts = [self._add_to_flow(holder, spell_flow_entry(str(name), value))]
        else:
            texts = self._add_to_block(holder, spell_block_entry(str(name), value, self._step))
        return self._choose(texts, path, lambda _: as_parsed(value))

    def append(self, path: Path, item: Value) -> Document:
        """Return the YAML document with an item appended to a list, which is added if missing."""
        if self.get(path) is None:
            return self.set(path, [item])
        _, holder = self._find(path)
        if holder.kind is not Kind.LIST:
            raise PatchError(_UNUSUAL)
        if holder.is_flow:
            spelled = spell_inline(item, in_flow=True)
            texts: Iterable[str] = [self._add_to_flow(holder, spelled)]
        else:
            texts = self._add_to_block(holder, [f"- {spell_inline(item)}"])
        return self._choose(texts, path, lambda items: [*items, as_parsed(item)])

    def remove(self, path: Path) -> Document:
        """Return the YAML document without the key or the list item at a path.

        If that is the last item of a list, the list is removed.
        """
        parent, name = path[:-1], path[-1]
        if isinstance(name, int) and len(self.get(parent)) == 1:
            self._find(path)
            return self.remove(parent)
        (key, value), (_, holder) = self._find(path), self._find(parent)
        if holder.is_flow:
            before, after = self.text[: key.start], self.text[value.end :]
            texts = [before + re.sub(r"\A\s*, *", "", after), re.sub(r",\s*\Z", "", before) + after]
        else:
            start, end = self._line_start(key.start), self._line_end(value.end)
            texts = [self.text[:start] + self.text[end:]]
        return self._choose(texts, parent, partial(_without, name))

    def reword(self, path: Path, change: Callable[[str], str]) -> Document:
        """Return the YAML document with a string changed, in its existing style of quotes.

        `change` is applied both to the string's source text and to its parsed value.
        """
        _, node = self._find(path)
        start, end = self._content_start(node), node.end
        if self.text[start] in "'\"":
            start, end = start + 1, end - 1
        text = self.text[:start] + change(self.text[start:end]) + self.text[end:]
        return self._choose([text], path, change)

    def _choose(self, texts: Iterable[str], path: Path, change: Callable[[Any], Any]) -> Document:
        """Return the first of several edited YAML texts that makes exactly the intended change.

        Once parsed, it must equal the old document, except that the function `change` was applied
        to the value at `path`.
        """
        wanted = _changed(self._root.meaning, path, change)
        reason = _UNUSUAL
        for text in texts:
            with suppress(PatchError):
                edited = Document(text)
                if edited.get(()) == wanted:
                    return edited
                if edited.get(path) == change(self.get(path)) and self._has_anchor(path):
                    reason = SHARED
        raise PatchError(reason)

    # -- the text ----------------------------------------------------------------------------------

    def _replace(self, key: Node, old: Node, value: Value, *, in_flow: bool) -> str:
        end = self._content_end(old)
        if key is old:
            return self._splice(old.start, end, spell_inline(value, in_flow=in_flow))
        if old.kind is Kind.SCALAR and old.meaning is not None and isinstance(value, str | bool):
            start = self._content_start(old)
            return self._splice(start, end, spell_inline(value, in_flow=in_flow))

        start = self.text.find(":", key.end) + 1
        if _COMMENT.search(self.text[start:end]):
            raise PatchError("a comment in that setting would be lost")
        if in_flow:
            return self._splice(start, end, f" {spell_inline(value, in_flow=True)}")
        first, *below = spell_after_colon(value, self._step)
        line_end = self._line_end(end)
        with_lines = self._insert_lines(line_end, below, self._column(key.start))
        return with_lines[:start] + first + with_lines[end:]

    def _add_to_flow(self, holder: Node, spelled: str) -> str:
        if not holder.children:
            return self._splice(holder.end - 1, holder.end - 1, spelled)
        last = holder.children[-1]
        comma = ", " if last.end > last.start else " , "  # `key:,` would be a string
        return self._splice(last.end, last.end, comma + spelled)

    def _add_to_block(self, holder: Node, lines: Iterable[str]) -> Iterator[str]:
        """Yield variants of a YAML text, each with new lines at another position in one block.

        The block is a mapping or a list. The caller takes the first variant that works, so those
        that append the lines come before the one that prepends them.
        """
        lines = list(lines)
        column = self._column(self._content_start(holder))
        end = self._line_end(self._content_end(holder))
        deeper_comment = re.compile(rf" {{{column + 1},}}#.*\n?")
        while comment := deeper_comment.match(self.text, end):
            end = comment.end()
        is_apart = holder is self._root and re.search(r"\n\r?\n", self.text)
        if not self.text[:end].endswith("\n") and holder.entries:  # the last line would change
            start = self._above_comments(self._line_start(holder.entries[-1][0].start))
            if start:
                yield self._insert_lines(start, [*lines, ""] if is_apart else lines, column)
        yield self._insert_lines(end, ["", *lines] if is_apart else lines, column)
        yield self._insert_lines(self._line_start(self._content_start(holder)), lines, column)

    def _insert_lines(self, index: int, lines: Sequence[str], column: int) -> str:
        indented = [line and " " * column + line for line in lines]
        if index and self.text[index - 1] != "\n":
            return self.text + "".join(self._newline + line for line in indented)
        return self._splice(index, index, "".join(line + self._newline for line in indented))

    def _splice(self, start: int, end: int, new: str) -> str:
        return self.text[:start] + new + self.text[end:]

    def _has_anchor(self, path: Path) -> bool:
        nodes = (value for _, value in self._descend(path))
        return any("&" in self.text[node.start : self._content_start(node)] for node in nodes)

    def _content_start(self, node: Node) -> int:
        properties = _PROPERTIES.match(self.text, node.start, node.end)
        return properties.end() if properties else node.start

    def _content_end(self, node: Node) -> int:
        """Return the index at which a YAML value's text ends, without trailing blank lines."""
        return node.start + len(self.text[node.start : node.end].rstrip())

    def _line_start(self, index: int) -> int:
        return self.text.rfind("\n", 0, index) + 1

    def _line_end(self, end: int) -> int:
        """Return the index of the start of the line after a YAML value that ends at `end`.

        A block scalar includes its own line break.
        """
        return self.text.find("\n", end - 1) + 1 or len(self.text)

    def _above_comments(self, start: int) -> int:
        while start and self.text[self._line_start(start - 1) : start].lstrip().startswith("#"):
            start = self._line_start(start - 1)
        return start

    def _column(self, index: int) -> int:
        return index - self._line_start(index)

    @property
    def _step(self) -> str:
        """The spaces that make one level of indentation in this YAML file."""
        for key, value in self._root.entries:
            if value.entries and not value.is_flow:
                return " " * (self._column(value.children[0].start) - self._column(key.start))
        return "  "


def _changed(meaning: Any, path: Path, change: Callable[[Any], Any]) -> Any:  # noqa: ANN401 - like `Node.meaning`
    """Return a copy of nested dictionaries and lists, with the value at one path changed.

    Other places that share that value, as through a YAML alias, keep the old one.
    """
    if not path:
        return change(meaning)
    name, copy = path[0], meaning.copy()
    old = meaning.get(name) if isinstance(meaning, dict) else meaning[name]
    copy[name] = _changed(old, path[1:], change)
    return copy


def _without(name: str | int, holder: Any) -> Any:  # noqa: ANN401 - like `Node.meaning`
    copy = holder.copy()
    del copy[name]
    return copy
