"""Represent the state of a system as named facts, and compare it between runs.

Theory of operation.
Baseline runs show what can be compared. Four things may vary between them:

- a value, such as a time: the fact is ignored;
- a part of a value, such as the time in a line or in a JSON object:
  a `Template` keeps the other parts;
- the number or the order of lines: those that all runs have must be present, in any order;
- a name, such as that of a row with a new id:
  facts get the same names in all runs, such as `order *: total`.

A fact is a text, or the content of a binary file. Either may be a `LargeContent`,
which is compared as a stream if baseline runs differ only in a few of its lines or blocks.
Otherwise it is replaced by its head and the digests of its later blocks.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import reduce
from itertools import islice
from operator import and_
from typing import NamedTuple

import msgspec

from straybit.quoting import gate
from straybit.quoting.patterns import MASK, is_secret_name
from straybit.state.large import (
    BLOCK_BYTES,
    DIGEST_FACT,
    LARGE_BYTES,
    LargeContent,
    different_pieces,
    prefix_length,
)
from straybit.state.lines import split_lines

MAX_EXCERPT_LENGTH = 40
"""Number of characters of a value that are shown."""

MASK_MARGIN = 500
"""Number of characters on each side of an excerpt to search for overlapping secrets."""

MAX_DIFFERENCES = 100
"""Maximum number of differences that are listed: a missing line moves all that follow."""

VARYING_MARGIN_BYTES = 8
"""Bytes around a varying one that are ignored too: a time's first bytes seldom vary."""

MAX_HARMLESS_GAP = 64
"""An ignored fact above this size is more than a time or an id, and may hide damage."""

MAX_VARYING_PIECES = 1_000
"""Number of lines or blocks that may vary in large content that is compared as a stream."""


class StateError(RuntimeError):
    """The state could not be read. The message says where, why and what to do."""


FactValue = str | bytes | LargeContent

StoredFacts = Mapping[str, FactValue]
"""Facts by name, such as a key and its value; equal runs leave equal facts."""


# -- values of which a part varies -----------------------------------------------------------------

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
    lines_in_place = sum(map(_all_equal, columns))
    has_same_length = _all_equal([len(lines) for lines in lines_by_run])
    if not has_same_length or shared_lines.total() > lines_in_place:
        always = tuple(shared_lines.elements())
        return Template(example, other, (None,), by_line=True, is_open=True, always=always)
    parts = tuple(lines[0] if _all_equal(lines) else _word_template(lines) for lines in columns)
    return _unless_empty(Template(example, other, parts, by_line=True))


def _word_template(lines: Sequence[str]) -> Template | None:
    example, other = _two_different(lines)
    words_by_run = [_split_words(line) for line in lines]
    if _all_equal([len(words) for words in words_by_run]):
        columns = zip(*words_by_run, strict=True)
        parts = tuple(words[0] if _all_equal(words) else None for words in columns)
        return _unless_empty(Template(example, other, parts))
    head_length = common_length(words_by_run)
    tail_length = common_length([words[head_length:][::-1] for words in words_by_run])
    words = words_by_run[0]
    ends = (*words[:head_length], None, *words[len(words) - tail_length :])
    return _unless_empty(Template(example, other, ends, is_open=True))


def _two_different(texts: Sequence[str]) -> tuple[str, str]:
    return texts[0], next(text for text in texts if text != texts[0])


def _all_equal(items: Sequence[object]) -> bool:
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
        if not _all_equal(items):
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


# -- large content ---------------------------------------------------------------------------------


class LargeTemplate(msgspec.Struct, frozen=True):
    """Large content of which a few pieces vary.

    `pieces` has their templates by offset, with None for a line that varies as a whole.
    `gap` is the length of the longest stretch that is ignored.
    """

    example: LargeContent
    pieces: Mapping[int, Template | Bytes | None] = {}
    gap: int = 0

    def __str__(self) -> str:
        """Return the lines or the byte ranges that vary."""
        return ", ".join(self._describe(offset) for offset in sorted(self.pieces))

    def _describe(self, offset: int) -> str:
        template = self.pieces[offset]
        if isinstance(template, Bytes):
            spans = tuple((offset + start, offset + stop) for start, stop in template.spans)
            return str(Bytes(b"", spans))
        line = f"line {self.example.line_number(offset)}"
        return line if template is None else f"{line}: {template}"

    def compare(self, name: str, found: FactValue | None) -> Difference | None:
        """Return the first piece of `found` that differs, if there is one."""
        example = self.example
        if found is None:
            return Difference(name, example.head(BLOCK_BYTES), None)
        if not isinstance(found, LargeContent):
            data = found.encode(errors="replace") if isinstance(found, str) else found
            found = LargeContent.of([data], is_text=example.is_text, head_bytes=0)
        wrong_pieces = list(islice(self._wrong_pieces(found), 2))
        if not wrong_pieces:
            return None
        offset, right, wrong = wrong_pieces[0]
        line = example.line_number(offset) if example.is_text else 0
        return Difference(name, right, wrong, line=line, has_more=len(wrong_pieces) > 1)

    def _wrong_pieces(self, found: LargeContent) -> Iterator[tuple[int, str | bytes, str | bytes]]:
        """Yield the offset, the expected value and the found value of each wrong piece."""
        for piece in different_pieces(self.example, found):
            right = self.example.decode(piece.first)
            value = self.example.decode(piece.other)
            if piece.offset in self.pieces and piece.other and not piece.is_cut:
                template = self.pieces[piece.offset]
                right = value if template is None else template.expected(value)
                if value == right:
                    continue
            yield piece.offset, right, value


class _NoStreamError(Exception):
    """Raised if large content differs between baseline runs in more than a few fixed places."""


def _large_template(values: Sequence[FactValue]) -> LargeTemplate:
    """Return the template of a fact that is large in some run. Raises _NoStreamError."""
    contents = [value for value in values if isinstance(value, LargeContent)]
    if len(contents) < len(values) or not _all_equal([one.is_text for one in contents]):
        raise _NoStreamError
    *others, example = contents
    versions: dict[int, list[bytes]] = {}
    for other in others:
        pieces = list(islice(different_pieces(example, other), MAX_VARYING_PIECES + 1))
        if len(pieces) > MAX_VARYING_PIECES:
            raise _NoStreamError
        has_moved = {piece.first for piece in pieces} & {piece.other for piece in pieces}
        if has_moved or any(piece.is_cut or not (piece.first and piece.other) for piece in pieces):
            raise _NoStreamError
        for piece in pieces:
            versions.setdefault(piece.offset, [piece.first]).append(piece.other)

    templates = {}
    gap = 0
    for offset, data in versions.items():
        template = template_of([example.decode(version) for version in data])
        if template is None and not example.is_text:
            raise _NoStreamError
        templates[offset] = template
        gap = max(gap, len(data[0]) if template is None else template.gap)
    return LargeTemplate(example, templates, gap)


def _in_memory(state: StoredFacts) -> StoredFacts:
    """Replace each large content by its head and the digests of its later blocks."""
    facts: dict[str, FactValue] = {}
    for name, value in state.items():
        facts.update(value.as_facts(name) if isinstance(value, LargeContent) else [(name, value)])
    return facts


# -- names that vary -------------------------------------------------------------------------------

_ID = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[a-f]*\d)[0-9a-f]{8,}|\d+", re.IGNORECASE
)
"""A part of a name that may differ between runs: a UUID, a digest, or a number."""


class _Fact(NamedTuple):
    """A fact's value, and its name in one particular run."""

    name: str
    value: FactValue


def _with_stable_names(state: StoredFacts, common: Collection[str]) -> dict[str, _Fact]:
    """Return the facts by names that are the same in all runs.

    `common` has the names that do not vary. The other facts are numbered in the order of their ids,
    or of their values if the ids are not numbers.
    """
    facts = {name: _Fact(name, value) for name, value in state.items() if name in common}
    names_by_pattern: dict[str, list[str]] = defaultdict(list)
    for name in state.keys() - facts.keys():
        names_by_pattern[_ID.sub("*", name)].append(name)
    for pattern, names in names_by_pattern.items():
        names.sort(key=lambda name: (*_numeric_ids(name), str(_start_of(state[name])), name))
        for number, name in enumerate(names, 1):
            stable_name = pattern if number == 1 else f"{pattern} ({number})"
            facts[stable_name] = _Fact(name, state[name])
    return facts


def _start_of(value: FactValue) -> str | bytes:
    """Return a value, or the start of a large one."""
    return value.head(LARGE_BYTES) if isinstance(value, LargeContent) else value


def _numeric_ids(name: str) -> tuple[int, ...]:
    ids = _ID.findall(name)
    if not all(map(str.isdecimal, ids)):
        return ()
    return tuple(map(int, ids))


# -- comparison ------------------------------------------------------------------------------------


class BaselineFacts(msgspec.Struct, frozen=True):
    """Facts on which all baseline runs agree.

    `varying` names the facts that are ignored because they differ between baseline runs.
    `closed` means that all runs had facts with the same names, so that a new name is a difference.
    `partly` has the facts of which only a part is compared;
    `common` are the names that every run used.
    `has_gaps` is true if a large value, such as an encrypted file, is ignored.
    Corruption in that value would go undetected.
    `streams` says whether large content is compared as a stream.
    """

    facts: StoredFacts
    varying: frozenset[str]
    closed: bool
    partly: Mapping[str, Template | Bytes | LargeTemplate] = {}
    common: frozenset[str] = frozenset()
    has_gaps: bool = False
    streams: bool = True

    @property
    def ignored(self) -> tuple[str, ...]:
        """Descriptions of the facts and parts that are not compared."""
        parts = (f"{name} ({template})" for name, template in self.partly.items())
        return (*parts, *sorted(self.varying))

    @property
    def has_content(self) -> bool:
        """Whether any compared fact has a value other than an empty string or zero."""
        return bool(self.partly) or any(value not in ("", "0") for value in self.facts.values())


class Difference(msgspec.Struct, frozen=True):
    """A fact that differs from all baseline runs; None stands for a missing fact.

    Of large content, `right` and `found` have only the first piece that differs.
    `line` is then its number in a text, and `has_more` says whether later pieces differ too.
    """

    name: str
    right: str | bytes | None
    found: str | bytes | None
    line: int = 0
    has_more: bool = False

    def __str__(self) -> str:
        """Describe the difference, with secrets masked."""
        name = self.name
        found, right = self.found, self.right
        if found is None:
            return f"{name} is missing"
        is_secret = is_secret_name(name)
        if right is None:
            excerpt, _ = near(found, found)
            return f"{name} is new: {MASK if is_secret else excerpt}"
        if is_secret:
            return f"{name} has changed"
        if isinstance(found, str) and isinstance(right, str) and (self.line or "\n" in right):
            number, found, right = _first_different_line(found, right)
            name = f"{name}:{self.line or number}"
        found_excerpt, right_excerpt = near(found, right)
        return f"{name} is {found_excerpt} instead of {right_excerpt}"


def _first_different_line(found: str, right: str) -> tuple[int, str, str]:
    """Return the number of the first line that differs, and that line in both texts."""
    found_lines = [*split_lines(found), ""]
    right_lines = [*split_lines(right), ""]
    index = min(
        common_length([found_lines, right_lines]), len(found_lines) - 1, len(right_lines) - 1
    )
    found_line, right_line = found_lines[index], right_lines[index]
    if found_line.endswith("\n") and right_line.endswith("\n"):
        return index + 1, found_line[:-1], right_line[:-1]
    return index + 1, found_line, right_line


def expect(states: Sequence[StoredFacts | None]) -> BaselineFacts | None:
    """Return the facts that all baseline states share; None if any state is unknown."""
    known = [state for state in states if state is not None]
    if not known or len(known) < len(states):
        return None
    try:
        return _shared_facts(known, streams=True)
    except _NoStreamError:
        return _shared_facts([_in_memory(state) for state in known], streams=False)


def _shared_facts(known: Sequence[StoredFacts], *, streams: bool) -> BaselineFacts:
    common = frozenset(known[0]).intersection(*known)
    runs = [_with_stable_names(state, common) for state in known]

    facts: dict[str, FactValue] = {}
    partly: dict[str, Template | Bytes | LargeTemplate] = {}
    for name in runs[-1]:
        values = [run[name].value for run in runs if name in run]
        if len(values) < len(runs):
            continue
        small_values = [value for value in values if not isinstance(value, LargeContent)]
        if len(small_values) < len(values):
            large = _large_template(values)
            if large.pieces:
                partly[name] = large
            else:
                facts[name] = large.example
        elif _all_equal(values):
            facts[name] = values[0]
        elif not _is_digest(values[0]) and (template := template_of(small_values)) is not None:
            partly[name] = template

    varying = frozenset[str]().union(*runs) - facts.keys() - partly.keys()
    gaps = [_size_of(fact.value) for name, fact in runs[-1].items() if name in varying]
    gaps += [template.gap for template in partly.values()]
    has_gaps = any(gap > MAX_HARMLESS_GAP for gap in gaps)
    closed = all(run.keys() == runs[0].keys() for run in runs)
    return BaselineFacts(facts, varying, closed, partly, common, has_gaps=has_gaps, streams=streams)


def _is_digest(value: FactValue) -> bool:
    return isinstance(value, str) and DIGEST_FACT.fullmatch(value) is not None


def _size_of(value: FactValue) -> int:
    """Return the number of bytes that a fact stands for."""
    return BLOCK_BYTES if _is_digest(value) else len(value)


def compare(expected: BaselineFacts, found: StoredFacts) -> Iterator[Difference]:
    """Yield the ways in which a run's state differs from that of all baseline runs."""
    if not expected.streams:
        found = _in_memory(found)
    facts = _with_stable_names(found, expected.common or expected.facts.keys())
    for stable_name, baseline in {**expected.facts, **expected.partly}.items():
        name, value = facts.get(stable_name, (stable_name, None))
        if (difference := _compare_fact(name, baseline, value)) is not None:
            yield difference
    if not expected.closed:
        return
    known_names = expected.facts.keys() | expected.partly.keys() | expected.varying
    for stable_name, fact in facts.items():
        if stable_name not in known_names:
            yield Difference(fact.name, None, _start_of(fact.value))


def _compare_fact(
    name: str, baseline: FactValue | Template | Bytes | LargeTemplate, found: FactValue | None
) -> Difference | None:
    if isinstance(baseline, LargeContent):
        baseline = LargeTemplate(baseline)
    if isinstance(baseline, LargeTemplate):
        return baseline.compare(name, found)
    if isinstance(found, LargeContent):
        found = found.head(max(found.head_bytes, 2 * LARGE_BYTES))
    right = baseline if isinstance(baseline, str | bytes) else baseline.expected(found)
    return None if found == right else Difference(name, right, found)


def differences(expected: BaselineFacts | None, found: StoredFacts | None) -> tuple[str, ...]:
    """Describe how a run's state differs from baseline runs, up to `MAX_DIFFERENCES`."""
    return tuple(map(str, first_differences(expected, found)))


def first_differences(
    expected: BaselineFacts | None, found: StoredFacts | None
) -> tuple[Difference, ...]:
    """Return up to `MAX_DIFFERENCES` differences; none if either state is unknown."""
    if expected is None or found is None:
        return ()
    return tuple(islice(compare(expected, found), MAX_DIFFERENCES))


def near(first: str | bytes, second: str | bytes) -> tuple[str, str]:
    """Return excerpts of two values around their first difference, with secrets masked."""
    position = 0 if first == second else prefix_length(first, second)
    # Mask before cutting, since half a secret is not recognised. Values may have megabytes.
    skipped = max(0, position - MASK_MARGIN)
    first = gate.mask_data(first[skipped : position + MASK_MARGIN])
    second = gate.mask_data(second[skipped : position + MASK_MARGIN])

    position = position - skipped if first == second else common_length((first, second))
    start = max(0, min(position, len(first)) - MAX_EXCERPT_LENGTH // 2)
    ellipsis = "..." if skipped or start else ""
    return ellipsis + _excerpt(first, start), ellipsis + _excerpt(second, start)


def _excerpt(value: str | bytes, start: int) -> str:
    return repr(value[start : start + MAX_EXCERPT_LENGTH]).removeprefix("b")
