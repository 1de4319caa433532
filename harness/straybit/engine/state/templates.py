"""Templates for texts and binary content of which a part varies between baseline runs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from functools import reduce
from operator import and_

import msgspec

from straybit.engine.state.lines import split_lines

VARYING_MARGIN_BYTES = 8
"""Bytes around a varying one that are ignored too: a time's first bytes seldom vary."""

_split_words = re.compile(r"""[^\s,;"'(){}\[\]=<>|&]+|\s+|.""", re.DOTALL).findall
"""Return the words of a text, and the spacing and signs between them.

`09:59:59.123` is one word.
"""


class Template(msgspec.Struct, frozen=True):
    """A text of which some parts vary: lines, or words.

    Parts that vary are templates themselves, or None.
    If `is_open` is true, `parts` has a single None, which matches any number of parts.
    If those parts are lines, they must include the lines in `always`, in any order.
    `example` and `other` are the texts of two baseline runs.
    """

    example: str
    other: str
    parts: tuple[str | Template | None, ...]
    by_line: bool = False
    is_open: bool = False
    always: tuple[str, ...] = ()

    def expected(self, found: str | bytes | None) -> str:
        """Return the expected text, with the varying parts copied from `found`."""
        if not isinstance(found, str):
            return self.example
        split = split_lines if self.by_line else _split_words
        found_parts = split(found)
        if self.is_open:
            start = self.parts.index(None)
            head = [str(part) for part in self.parts[:start]]
            tail = [str(part) for part in self.parts[start + 1 :]]
            stop = max(start, len(found_parts) - len(tail))
            middle = self._with_missing_line(found_parts[start:stop])
            return "".join([*head, *middle, *tail])
        if len(found_parts) < len(self.parts):
            found_parts += split(self.example)[len(found_parts) :]
        return "".join(map(_expected_part, self.parts, found_parts))

    @property
    def gap(self) -> int:
        """The length of the longest stretch that is ignored, apart from single words."""
        if self.is_open:
            compared = [part for part in (*self.parts, *self.always) if isinstance(part, str)]
            return len(self.example) - sum(map(len, compared))
        return max((part.gap for part in self.parts if isinstance(part, Template)), default=0)

    @property
    def has_other_lines(self) -> bool:
        """Whether the baseline runs have different lines, not just a different order."""
        return self.is_open and sorted(split_lines(self.example)) != sorted(split_lines(self.other))

    def _with_missing_line(self, lines: list[str]) -> list[str]:
        """Put the first missing line, if any, in place of the new line that resembles it most."""
        missing_lines = Counter(self.always) - Counter(lines)
        if not missing_lines:
            return lines
        missing = next(iter(missing_lines))
        new_lines = Counter(lines) - Counter(self.always)
        if not new_lines:
            return [*lines, missing]
        most_similar = max(new_lines, key=lambda line: sum(map(str.__eq__, line, missing)))
        index = lines.index(most_similar)
        return [*lines[:index], missing, *lines[index + 1 :]]

    def __str__(self) -> str:
        """Return the text with `...` for the words that vary, or only the lines that vary."""
        if not self.by_line:
            return "".join("..." if part is None else str(part) for part in self.parts)
        if self.is_open:
            return "the order of lines, and lines that only some runs have"
        if len(self.parts) == 1:
            return str(self.parts[0]).rstrip()
        varying_lines = []
        for number, part in enumerate(self.parts, 1):
            if part is None:
                varying_lines.append(f"line {number}")
            elif isinstance(part, Template):
                varying_lines.append(f"line {number}: {part}".rstrip())
        return ", ".join(varying_lines)


def _expected_part(part: str | Template | None, found: str) -> str:
    if part is None:
        return found
    if isinstance(part, Template):
        return part.expected(found)
    return part


class Bytes(msgspec.Struct, frozen=True):
    """Binary content of which some parts vary; `spans` says where."""

    example: bytes
    spans: tuple[tuple[int, int], ...]

    def expected(self, found: str | bytes | None) -> bytes:
        """Return the expected content, with the varying parts copied from `found`."""
        if not isinstance(found, bytes) or len(found) != len(self.example):
            return self.example
        right = bytearray(self.example)
        for start, stop in self.spans:
            right[start:stop] = found[start:stop]
        return bytes(right)

    @property
    def gap(self) -> int:
        """The length of the longest stretch that is ignored."""
        return max(stop - start for start, stop in self.spans)

    def __str__(self) -> str:
        """Return the byte ranges that vary."""
        return "bytes " + ", ".join(f"{start} to {stop - 1}" for start, stop in self.spans)


def template_of(values: Sequence[str | bytes]) -> Template | Bytes | None:
    """Return a template of the parts that all values share; None if they share too little."""
    texts = [value for value in values if isinstance(value, str)]
    if len(texts) == len(values):
        return _line_template(texts)
    contents = [value for value in values if isinstance(value, bytes)]
    if len(contents) == len(values):
        return _binary_template(contents)
    return None


def _line_template(texts: Sequence[str]) -> Template | None:
    example, other = _two_different(texts)
    lines_by_run = [split_lines(text) for text in texts]
    shared_lines = reduce(and_, map(Counter, lines_by_run))
    columns = list(zip(*lines_by_run, strict=False))
    lines_in_place = sum(map(all_equal, columns))
    has_same_length = all_equal([len(lines) for lines in lines_by_run])
    if not has_same_length or shared_lines.total() > lines_in_place:
        always = tuple(shared_lines.elements())
        return Template(example, other, (None,), by_line=True, is_open=True, always=always)
    parts = tuple(lines[0] if all_equal(lines) else _word_template(lines) for lines in columns)
    return _unless_empty(Template(example, other, parts, by_line=True))


def _word_template(lines: Sequence[str]) -> Template | None:
    example, other = _two_different(lines)
    words_by_run = [_split_words(line) for line in lines]
    if all_equal([len(words) for words in words_by_run]):
        columns = zip(*words_by_run, strict=True)
        parts = tuple(words[0] if all_equal(words) else None for words in columns)
        return _unless_empty(Template(example, other, parts))
    head_length = common_length(words_by_run)
    tail_length = common_length([words[head_length:][::-1] for words in words_by_run])
    words = words_by_run[0]
    ends = (*words[:head_length], None, *words[len(words) - tail_length :])
    return _unless_empty(Template(example, other, ends, is_open=True))


def _two_different(texts: Sequence[str]) -> tuple[str, str]:
    return texts[0], next(text for text in texts if text != texts[0])


def all_equal(items: Sequence[object]) -> bool:
    """Return whether there is exactly one distinct item."""
    return len(set(items)) == 1


def _unless_empty(template: Template) -> Template | None:
    """Return the template, or None if it compares only spacing and punctuation."""
    compared = (str(part) for part in template.parts if part is not None)
    if any(character.isalnum() for text in compared for character in text):
        return template
    return None


def common_length(sequences: Sequence[Sequence[object]]) -> int:
    """Return the length of the prefix that all sequences have in common."""
    for index, items in enumerate(zip(*sequences, strict=False)):
        if not all_equal(items):
            return index
    return min(map(len, sequences), default=0)


def _binary_template(contents: Sequence[bytes]) -> Bytes | None:
    *others, example = contents
    size = len(example)
    if any(len(content) != size for content in others):
        return None
    varying_bits = 0
    for content in others:
        varying_bits |= int.from_bytes(example) ^ int.from_bytes(content)
    spans: list[tuple[int, int]] = []
    for match in re.finditer(rb"[^\0]+", varying_bits.to_bytes(size)):
        start = max(0, match.start() - VARYING_MARGIN_BYTES)
        stop = min(size, match.end() + VARYING_MARGIN_BYTES)
        if spans and start <= spans[-1][1]:
            start, _ = spans.pop()
        spans.append((start, stop))
    ignored_bytes = sum(stop - start for start, stop in spans)
    if ignored_bytes >= size / 2:
        return None
    return Bytes(example, tuple(spans))
