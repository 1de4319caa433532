"""The value that is followed, and where a message has it; pure.

A value is a text such as `19.99`, an `Excerpt` of an upload, or a `VaryingValue`.
"""

from __future__ import annotations

import operator
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from straybit.apps.follow.route.kinds import MessageKind, holds_data, kind_of
from straybit.apps.follow.route.spelling import EXCERPT_BYTES, Excerpt, Spelling, find_value
from straybit.engine.capture.logins import UNKNOWN as UNKNOWN_WIRE
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.values import Leaf
from straybit_faults.values.flips import to_decimal
from straybit_faults.values.places import CENTS, Match, find_equal, part_of

MAX_TEXT_LENGTH = 200
"""A longer value is recognised by an excerpt."""
MIN_DISTINCTIVE_LENGTH = 5
"""A shorter value may stand in a message by coincidence."""
MAX_ANCHORS = 1_000
"""Number of places in one value at which a damaged excerpt is searched for."""

SEPARATORS = "_-"
"""What may stand for the spaces of a text that serves as a name, as in `Main_Page`."""

_NUMBER_IN_TEXT = re.compile(r"(?<![\d.])\d+\.\d+(?!\.?\d)|(?<![\w.])\d+(?!\w|\.\d)")
_NOT_ALPHANUMERIC = re.compile(r"[\W_]+")
_WITH_DECIMAL_COMMA = re.compile(r"(?<![\d.])\d+,\d\d(?![.\d])")


class VaryingValue(str):
    """A value that differs in each run, by the name under which it is shown.

    In each run, it is the leaf with `path` and number `index_at_path` in the messages of `kind`.
    """

    kind: MessageKind
    path: str
    index_at_path: int

    @classmethod
    def at(cls, name: str, kind: MessageKind, path: str, index: int) -> VaryingValue:
        """Return the value at this place."""
        value = cls(name)
        value.kind, value.path, value.index_at_path = kind, path, index
        return value


def text_of(message: CapturedMessage, leaf: Leaf) -> str:
    """Return a leaf as a value that can be searched for."""
    raw = leaf.bytes_in(message.data)
    is_long = (
        len(raw) >= 2 * EXCERPT_BYTES if leaf.type == "bytes" else len(leaf.text) > MAX_TEXT_LENGTH
    )
    if not is_long:
        return leaf.text
    return Excerpt.of(raw, is_complete=message.is_complete)


def value_in_run(value: str, messages: Iterable[CapturedMessage]) -> str | None:
    """Return what a value is in the run with these messages; None if it was not sent."""
    if not isinstance(value, VaryingValue):
        return value
    same_kind = (message for message in messages if kind_of(message) == value.kind)
    at_path = ((one, leaf) for one in same_kind for leaf in one.leaves if leaf.path == value.path)
    place = next(islice(at_path, value.index_at_path, None), None)
    return None if place is None else text_of(*place)


def spellings_by_separator(value: str) -> dict[str, str]:
    """Return a value as it is, and with each separator that may replace its spaces."""
    spellings = {" ": value}
    is_text = not isinstance(value, Excerpt) and any(map(str.isalpha, value))
    for separator in SEPARATORS if is_text and " " in value else ():
        if separator not in value:  # or the spaces could not be restored
            spellings[separator] = value.replace(" ", separator)
    return spellings


def find_matches(value: str, message: CapturedMessage) -> list[Match]:
    """Return the leaves of a message that hold a value of its run, with any separator."""
    if " " not in value:
        return find_exact_matches(value, message)
    spellings = spellings_by_separator(value).values()
    return [match for text in spellings for match in find_exact_matches(text, message)]


def find_exact_matches(value: str, message: CapturedMessage) -> list[Match]:
    """Return the leaves of a message that hold a value with its own separators."""
    if not isinstance(value, Excerpt):
        return find_equal(message.data, message.leaves, value)
    matches = []
    for leaf in message.leaves:
        start = leaf.bytes_in(message.data).find(value.data)
        if start >= 0 and (part := part_of(message.data, leaf, start)):
            matches.append(Match(part, leaf, start=start))
    return matches


def find_outside_leaves(value: str, message: CapturedMessage) -> Iterator[tuple[int, Spelling]]:
    """Yield the places of a value in bytes whose structure is unknown, by their spelling."""
    for at, spelling in find_value(value, message.data):
        stop = at + len(spelling.data)
        around = [
            leaf for leaf in message.leaves if leaf.at <= at and stop <= leaf.at + leaf.length
        ]
        if any(leaf.steps for leaf in around) or _is_inside_word(message.data, at, spelling):
            continue
        if isinstance(value, Excerpt):
            is_hidden = not around
        elif around:
            is_hidden = around[0].type == "bytes" or spelling.name == "base64"
        else:
            is_hidden = message.wire == UNKNOWN_WIRE or _is_in_field_without_leaves(message, at)
        if is_hidden and holds_data(message, at):
            yield at, spelling


def _is_inside_word(data: bytes, at: int, spelling: Spelling) -> bool:
    """Return whether letters continue a text. In binary data, one letter may be a length."""
    if spelling.name != "text" or not spelling.data[:1].isalpha():
        return False
    stop = at + len(spelling.data)
    neighbours = (data[max(0, at - 2) : at], data[stop : stop + 2])
    return any(len(letters) == 2 and letters.isalpha() for letters in neighbours)


def _is_in_field_without_leaves(message: CapturedMessage, at: int) -> bool:
    with_leaves = {leaf.field for leaf in message.leaves}
    for field in message.fields:
        if field.at <= at < field.at + message.size_of(field):
            return field.name not in with_leaves and not field.name.startswith("header.")
    return not message.fields


def carries(message: CapturedMessage, text: str) -> bool:
    """Return whether a message holds a value of its run."""
    return bool(find_matches(text, message)) or any(find_outside_leaves(text, message))


def fold(text: str) -> str:
    """Return what a text has in common with its slug."""
    return _NOT_ALPHANUMERIC.sub("", text.casefold())


def count_in_text(value: str, text: str) -> int:
    """Count the places of a value in the output of a command."""
    if not value:
        return 0
    data = text.encode()
    if isinstance(value, Excerpt):
        return data.count(value.data)
    number = to_decimal(value)
    if number is None:
        spellings = "|".join(map(re.escape, spellings_by_separator(value).values()))
        return len(re.findall(rf"(?<!\w)(?:{spellings})(?!\w)", text))
    number = abs(number)  # a ledger may have it as a debit
    texts = [*_NUMBER_IN_TEXT.findall(text), *_WITH_DECIMAL_COMMA.findall(text)]
    numbers = Counter(map(to_decimal, texts))
    has_cents = number != number.to_integral_value()
    return numbers[number] or (numbers[number * CENTS] if has_cents else 0)


def damaged_excerpts(right: Excerpt, messages: Iterable[CapturedMessage]) -> dict[bytes, Excerpt]:
    """Return the copies of an excerpt in which one byte differs, or two neighbouring ones."""
    size = len(right.data)
    half = size // 2 - 1
    # A flip leaves the start or the end of the excerpt intact.
    anchors = ((right.data[:half], 0), (right.data[-half:], size - half))
    damaged = {}
    for message in messages:
        for data in (message.data, *(leaf.raw for leaf in message.leaves)):
            for anchor, offset in anchors:
                for at in islice(re.finditer(re.escape(anchor), data), MAX_ANCHORS):
                    copy = data[max(0, at.start() - offset) :][:size]
                    changes = sum(map(operator.ne, copy, right.data))
                    if len(copy) == size and 0 < changes <= 2:
                        damaged[copy] = right.with_data(copy)
    return damaged


def kinds_with(value: str, messages: Sequence[CapturedMessage]) -> Counter[MessageKind]:
    """Count the places of a value in the messages of one run, by kind of message."""
    text = value_in_run(value, messages)
    counts: Counter[MessageKind] = Counter()
    for message in messages if text else ():
        assert text is not None
        if places := [*find_matches(text, message), *find_outside_leaves(text, message)]:
            counts[kind_of(message)] += len(places)
    return counts
