"""The state of a system as facts, and how two runs differ; pure.

Theory of operation.
Unharmed runs show what can be compared. Four things may vary between them:

- a value, such as a time: the fact is ignored;
- a part of a value, such as the time in a line or in a JSON object:
  a `Template` keeps the other parts;
- the number or the order of lines: those that all runs have must be there, wherever they stand;
- a name, such as that of a row with a new id:
  facts get the same names in all runs, such as `order *: total`.

A fact is a text, or the content of a binary file.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import reduce
from itertools import islice, takewhile, zip_longest
from operator import and_, or_

import msgspec

from straybit.state.lines import split_lines

SHOWN = 40
"""Number of characters of a value that are shown."""

MOST = 100
"""Maximum number of differences that are listed: a missing line moves all that follow."""

NEAR_BYTES = 8
"""Bytes around a varying one that are ignored as well:
the first bytes of a time vary less often than the last.
"""

GAP = 64
"""An ignored fact above this size is more than a time or an id, and may hide damage."""


class StateError(RuntimeError):
    """The state could not be read. The message says where, why and what to do."""


StoredFacts = Mapping[str, str | bytes]
"""Facts by name, such as a key and its value; equal runs leave equal facts."""


# -- values of which a part varies -----------------------------------------------------------------

_split_words = re.compile(r"""[^\s,;"'(){}\[\]=<>|&]+|\s+|.""", re.DOTALL).findall
"""Return the words of a text, and the spacing and signs between them.

`09:59:59.123` is one word.
"""


class Template(msgspec.Struct, frozen=True):
    """A text of which some parts vary: lines, or words.

    Parts that vary are templates themselves, or None.
    With `is_open`, the only None stands for any number of parts.
    If these are lines, they must include `always`, in any order.
    `example` and `other` are the texts of two unharmed runs.
    """

    example: str
    other: str
    parts: tuple[str | Template | None, ...]
    by_line: bool = False
    is_open: bool = False
    always: tuple[str, ...] = ()

    def expected(self, found: str | bytes | None) -> str:
        """Return the right text for a run that left `found`, with the varying parts from there."""
        if not isinstance(found, str):
            return self.example
        split = split_lines if self.by_line else _split_words
        parts = split(found)
        if self.is_open:
            place = self.parts.index(None)
            after = self.parts[place + 1 :]
            middle = parts[place : max(place, len(parts) - len(after))]
            return "".join(
                (*map(str, self.parts[:place]), *self._complete(middle), *map(str, after))
            )
        if len(parts) < len(self.parts):
            parts += split(self.example)[len(parts) :]
        return "".join(map(_expected, self.parts, parts))

    @property
    def gap(self) -> int:
        """Return the largest number of characters in a row that are ignored,
        other than a single word.
        """
        if self.is_open:
            return len(self.example) - sum(
                len(part) for part in (*self.parts, *self.always) if isinstance(part, str)
            )
        return max((part.gap for part in self.parts if isinstance(part, Template)), default=0)

    @property
    def has_other_lines(self) -> bool:
        """Return whether lines come and go, rather than only change their order."""
        return self.is_open and sorted(split_lines(self.example)) != sorted(split_lines(self.other))

    def _complete(self, lines: list[str]) -> list[str]:
        """Return the lines as they are,
        or with the first missing one in place of the new one that resembles it.
        """
        missing = next(iter(Counter(self.always) - Counter(lines)), None)
        if missing is None:
            return lines
        new = Counter(lines) - Counter(self.always)
        if not new:
            return [*lines, missing]
        place = lines.index(max(new, key=lambda line: sum(map(str.__eq__, line, missing))))
        return [*lines[:place], missing, *lines[place + 1 :]]

    def __str__(self) -> str:
        """Return the text with `...` for the words that vary, or only the lines that vary."""
        if not self.by_line:
            return "".join("..." if part is None else str(part) for part in self.parts)
        if self.is_open:
            return "the order of lines, and lines that only some runs have"
        if len(self.parts) == 1:
            return str(self.parts[0]).rstrip()
        lines = (
            (number, part) for number, part in enumerate(self.parts, 1) if not isinstance(part, str)
        )
        return ", ".join(
            f"line {number}{'' if part is None else f': {part}'.rstrip()}" for number, part in lines
        )


def _expected(part: str | Template | None, found: str) -> str:
    return found if part is None else part if isinstance(part, str) else part.expected(found)


class Bytes(msgspec.Struct, frozen=True):
    """Binary content of which some parts vary; `spans` says where."""

    example: bytes
    spans: tuple[tuple[int, int], ...]

    def expected(self, found: str | bytes | None) -> bytes:
        """Return the right content for a run that left `found`,
        with the varying parts from there.
        """
        if not isinstance(found, bytes) or len(found) != len(self.example):
            return self.example
        right = bytearray(self.example)
        for start, stop in self.spans:
            right[start:stop] = found[start:stop]
        return bytes(right)

    @property
    def gap(self) -> int:
        """Return the largest number of bytes in a row that are ignored."""
        return max(stop - start for start, stop in self.spans)

    def __str__(self) -> str:
        """Return where it varies."""
        return "bytes " + ", ".join(f"{start} to {stop - 1}" for start, stop in self.spans)


def template_of(values: Sequence[str | bytes]) -> Template | Bytes | None:
    """Return what the values have in common; None if that says nothing."""
    texts = [value for value in values if isinstance(value, str)]
    if len(texts) == len(values):
        return _template(texts)
    contents = [value for value in values if isinstance(value, bytes)]
    return _bytes(contents) if len(contents) == len(values) else None


def _template(texts: Sequence[str], *, by_line: bool = True) -> Template | None:
    other = next(text for text in texts if text != texts[0])
    split = [(split_lines if by_line else _split_words)(text) for text in texts]
    always = reduce(and_, map(Counter, split)) if by_line else Counter[str]()
    is_even = len({len(parts) for parts in split}) == 1
    if by_line and (
        not is_even or always.total() > sum(len(set(one)) == 1 for one in zip(*split, strict=True))
    ):
        return Template(
            texts[0], other, (None,), by_line=True, is_open=True, always=tuple(always.elements())
        )
    if is_even:
        common = (
            one[0] if len(set(one)) == 1 else _template(one, by_line=False) if by_line else None
            for one in zip(*split, strict=True)
        )
        found = Template(texts[0], other, tuple(common), by_line=by_line)
    else:
        start = common_length(split)
        stop = common_length([parts[start:][::-1] for parts in split])
        parts = split[0]
        ends = (*parts[:start], None, *parts[len(parts) - stop :])
        found = Template(texts[0], other, ends, is_open=True)
    says_something = any(
        part is not None and any(map(str.isalnum, str(part))) for part in found.parts
    )
    return found if says_something else None


def common_length(split: Sequence[Sequence[object]]) -> int:
    """Return the length of the beginning that all sequences have in common."""
    return sum(1 for _ in takewhile(lambda one: len(set(one)) == 1, zip(*split, strict=False)))


def _bytes(contents: Sequence[bytes]) -> Bytes | None:
    size = len(contents[-1])
    if any(len(content) != size for content in contents):
        return None
    last = int.from_bytes(contents[-1])
    varies = reduce(or_, (last ^ int.from_bytes(content) for content in contents[:-1]), 0)
    spans: list[tuple[int, int]] = []
    for found in re.finditer(rb"[^\0]+", varies.to_bytes(size)):
        start, stop = max(0, found.start() - NEAR_BYTES), min(size, found.end() + NEAR_BYTES)
        if spans and start <= spans[-1][1]:
            start = spans.pop()[0]
        spans.append((start, stop))
    return (
        Bytes(contents[-1], tuple(spans))
        if sum(stop - start for start, stop in spans) < size / 2
        else None
    )


# -- names that vary -------------------------------------------------------------------------------

_ID = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[a-f]*\d)[0-9a-f]{8,}|\d+", re.IGNORECASE
)
"""A part of a name that may be another one in each run: a UUID, a digest, or a number."""


def _same_names(state: StoredFacts, common: Collection[str]) -> dict[str, tuple[str, str | bytes]]:
    """Return the facts with the names that they have in all runs, and with their own names.

    `common` are the names that do not vary.
    Other facts are numbered in the order of their ids, or, if these are not
    numbers, of their values.
    """
    facts = {name: (name, value) for name, value in state.items() if name in common}
    similar: dict[str, list[str]] = defaultdict(list)
    for name in state.keys() - facts.keys():
        similar[_ID.sub("*", name)].append(name)
    for general, names in similar.items():
        ordered = sorted(names, key=lambda name: (*_order(name), str(state[name]), name))
        for number, name in enumerate(ordered, 1):
            facts[general if number == 1 else f"{general} ({number})"] = (name, state[name])
    return facts


def _order(name: str) -> tuple[int, ...]:
    ids = _ID.findall(name)
    return tuple(map(int, ids)) if all(map(str.isdecimal, ids)) else ()


# -- comparison ------------------------------------------------------------------------------------


class UsualFacts(msgspec.Struct, frozen=True):
    """Facts on which all unharmed runs agree.

    `varying` names the facts that are ignored because they differ between unharmed runs.
    `closed` means that all runs had facts with the same names, so that a new name is a difference.
    `partly` has the facts of which only a part is compared;
    `common` are the names that every run used.
    `has_gaps` means that so much is ignored,
    such as an encrypted file, that a run without differences may be wrong.
    """

    facts: StoredFacts
    varying: frozenset[str]
    closed: bool
    partly: Mapping[str, Template | Bytes] = {}
    common: frozenset[str] = frozenset()
    has_gaps: bool = False

    @property
    def ignored(self) -> tuple[str, ...]:
        """What is not compared, in words."""
        parts = (f"{name} ({template})" for name, template in self.partly.items())
        return (*parts, *sorted(self.varying))

    @property
    def has_content(self) -> bool:
        """Return whether there is more to compare than that something is empty."""
        return bool(self.partly) or any(value not in ("", "0") for value in self.facts.values())


class Difference(msgspec.Struct, frozen=True):
    """A fact that a run left behind unlike all unharmed runs; None stands for a missing one."""

    name: str
    right: str | bytes | None
    found: str | bytes | None

    def __str__(self) -> str:
        """Return the difference in words."""
        if self.found is None:
            return f"{self.name} is missing"
        if self.right is None:
            return f"{self.name} is new: {near(self.found, self.found)[0]}"
        name, found, right = self.name, self.found, self.right
        if isinstance(found, str) and isinstance(right, str) and "\n" in right:
            number, found, right = _first_line(found, right)
            name = f"{name}:{number}"
        return "{} is {} instead of {}".format(name, *near(found, right))


def _first_line(found: str, right: str) -> tuple[int, str, str]:
    """Return the number of the first line that differs, and the line in both texts."""
    pairs = zip_longest(split_lines(found), split_lines(right), fillvalue="")
    number, one, other = next(
        (number, one, other) for number, (one, other) in enumerate(pairs, 1) if one != other
    )
    return (
        (number, one[:-1], other[:-1]) if one[-1:] == other[-1:] == "\n" else (number, one, other)
    )


def expect(states: Sequence[StoredFacts | None]) -> UsualFacts | None:
    """Return what the states of unharmed runs have in common; None if they are not known."""
    known = [state for state in states if state is not None]
    if not known or len(known) < len(states):
        return None
    common = frozenset(name for name in known[0] if all(name in state for state in known))
    runs = [_same_names(state, common) for state in known]
    facts: dict[str, str | bytes] = {}
    partly: dict[str, Template | Bytes] = {}
    for name in runs[-1]:
        values = [run[name][1] for run in runs if name in run]
        if len(values) < len(runs):
            continue
        if len(set(values)) == 1:
            facts[name] = values[0]
        elif (template := template_of(values)) is not None:
            partly[name] = template
    varying = frozenset[str]().union(*runs) - facts.keys() - partly.keys()
    gaps = [len(value) for name, (_, value) in runs[-1].items() if name in varying]
    gaps += [template.gap for template in partly.values()]
    closed = all(run.keys() == runs[0].keys() for run in runs)
    return UsualFacts(
        facts, varying, closed, partly, common, has_gaps=any(gap > GAP for gap in gaps)
    )


def compare(expected: UsualFacts, found: StoredFacts) -> Iterator[Difference]:
    """Yield what a run left behind that no unharmed run did."""
    names = _same_names(found, expected.common or expected.facts.keys())
    for name, usual in {**expected.facts, **expected.partly}.items():
        own, value = names.get(name, (name, None))
        right = usual if isinstance(usual, (str, bytes)) else usual.expected(value)
        if value != right:
            yield Difference(own, right, value)
    if expected.closed:
        known = expected.facts.keys() | expected.partly.keys() | expected.varying
        yield from (
            Difference(own, None, value)
            for name, (own, value) in names.items()
            if name not in known
        )


def differences(expected: UsualFacts | None, found: StoredFacts | None) -> tuple[str, ...]:
    """Return what a run left behind that no unharmed run did, in words; at most `MOST`."""
    if expected is None or found is None:
        return ()
    return tuple(map(str, islice(compare(expected, found), MOST)))


def near(one: str | bytes, other: str | bytes) -> tuple[str, str]:
    """Return the parts of two values around the first character in which they differ."""
    start = 0 if one == other else max(0, common_length((one, other)) - SHOWN // 2)
    shown = [repr(value[start : start + SHOWN]).removeprefix("b") for value in (one, other)]
    return (f"...{shown[0]}", f"...{shown[1]}") if start else (shown[0], shown[1])
