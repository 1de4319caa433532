"""Find the values that a command copies from messages into its output or its data.

This module does no I/O.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeGuard

import msgspec

from straybit.apps.scan.planner import MAX_PLACES
from straybit.engine.capture.candidates import Candidate, encrypted_data
from straybit.engine.capture.logins import UNKNOWN, Conversations
from straybit.engine.capture.recording import Recording
from straybit.engine.state.facts import BaselineFacts, FactValue
from straybit.engine.state.large import LargeContent
from straybit_faults.values import Leaf
from straybit_faults.wire import Direction

MIN_VALUE_BYTES = 2
"""A shorter value may appear in a result by chance."""

MAX_CHANCE_MATCH_BYTES = 3
"""Length up to which a number or word may occur by chance in the encrypted messages of two runs."""

MAX_SEARCHED_BYTES = 4_194_304
"""Number of bytes of a result that are searched. In large texts, words are looked up instead."""

MAX_KEPT = 2 * MAX_PLACES
"""Maximum number of messages kept of each kind, and of values kept in each message."""

MAX_SEARCHED_MESSAGES = 1_000
"""Number of messages of each kind whose values are searched for. Each search reads the result."""

_BETWEEN_COLUMNS = re.compile(rb"[\t\n]")
_ONLY_WORDS = bytes(byte if byte > 127 or chr(byte).isalnum() else 32 for byte in range(256))
"""A table that turns everything between words into spaces."""


def passed_on(recording: Recording, results: Iterable[BaselineFacts | None]) -> Recording:
    """Return the recording with only the values that reappear in the baseline runs' `results`.

    If nothing reappears, for example because it was encrypted, keep the largest messages.
    """
    known_results = [result for result in results if result is not None]
    if not known_results:
        return msgspec.structs.replace(recording, targets=())
    searched = _keep_values_in(recording.targets, _Results(known_results, recording.targets))
    targets = [target for target in searched if target.values]
    if not targets:
        targets = _select_largest(recording.targets)
    # A command that passes on replies is a reader. The same words in its requests are not data.
    replies = [target for target in targets if target.sent.direction is Direction.DOWN]
    return msgspec.structs.replace(recording, targets=tuple(replies or targets))


class _Results:
    """Everything that the command printed and left behind, prepared for the values of `targets`.

    A large text is read once. It has a value if it has all of the value's words.
    """

    def __init__(self, results: Iterable[BaselineFacts], targets: Sequence[Candidate]) -> None:
        values: list[FactValue] = []
        for result in results:
            values += result.facts.values()
            values += [varying.example for varying in result.partly.values()]
        content = bytearray()
        large_texts = []
        for value in values:
            if _is_large_text(value):
                large_texts.append(value)
            elif len(content) < MAX_SEARCHED_BYTES:
                content += _bytes_of(value) + b"\0"
        self._content = bytes(content[:MAX_SEARCHED_BYTES])
        self._words = _words_in(large_texts, targets) if large_texts else set()

    def __contains__(self, value: bytes) -> bool:
        words = _words_of(value) if self._words else []
        if words and self._words.issuperset(words):
            return True
        return _is_in(value, self._content)


def _is_large_text(value: FactValue) -> TypeGuard[LargeContent]:
    return isinstance(value, LargeContent) and value.is_text


def _bytes_of(value: FactValue) -> bytes:
    if isinstance(value, LargeContent):
        return value.read(0, MAX_SEARCHED_BYTES)
    return value.encode(errors="replace") if isinstance(value, str) else value


def _words_of(data: bytes) -> list[bytes]:
    return data.translate(_ONLY_WORDS).split()


def _words_in(texts: Iterable[LargeContent], targets: Sequence[Candidate]) -> set[bytes]:
    """Return the words of the targets' values that the texts have."""
    wanted: set[bytes] = set()
    for target in targets:
        for value in target.values:
            wanted.update(_words_of(_longest_column(target, value)))
    missing = set(wanted)
    for text in texts:
        for lines in text.whole_lines():
            if not missing:
                break
            missing.difference_update(_words_of(lines))
    return wanted - missing


def _select_largest(targets: Sequence[Candidate]) -> list[Candidate]:
    """Return all messages of the kind with the longest value. This skips file listings."""
    if not targets:
        return []
    largest = max(targets, key=_longest_value)
    return [target for target in targets if target.row == largest.row]


def _longest_value(target: Candidate) -> int:
    return max((value.length for value in target.values), default=0)


def as_a_whole(recording: Recording) -> Recording:
    """Treat each message as one value, if an unknown protocol such as SSH encrypts everything.

    Logins are left out. A recording that has values is returned unchanged.
    """
    if _has_values(recording):
        return recording
    conversations = Conversations(recording.captures)
    targets = []
    for target in recording.targets:
        message = target.sent
        if message.wire == UNKNOWN and not conversations.is_login(message):
            values = tuple(encrypted_data(message, field) for field in message.fields)
            targets.append(msgspec.structs.replace(target, values=values))
    return msgspec.structs.replace(recording, targets=tuple(targets))


def _has_values(recording: Recording) -> bool:
    """Return whether there is a value, other than a few random bytes that happen to repeat."""
    first_run = {message.data for message in recording.captures[0].messages}
    for target in recording.targets:
        if not target.all_values:
            continue
        if target.sent.wire != UNKNOWN or target.sent.data in first_run:
            return True
        if _longest_value(target) > MAX_CHANCE_MATCH_BYTES:
            return True
    return False


def _keep_values_in(targets: Sequence[Candidate], content: _Results) -> list[Candidate]:
    """Return the messages with only those values that are in `content`."""
    rng = random.Random(0)
    searched: Counter[object] = Counter()
    kept: Counter[object] = Counter()
    values_by_index: dict[int, tuple[Leaf, ...]] = {}
    for index in rng.sample(range(len(targets)), len(targets)):
        row = targets[index].row
        if searched[row] >= MAX_SEARCHED_MESSAGES or kept[row] >= MAX_KEPT:
            continue
        values_by_index[index] = tuple(_find_values(targets[index], content, rng))
        searched[row] += 1
        if values_by_index[index]:
            kept[row] += 1
    return [
        msgspec.structs.replace(target, values=values_by_index.get(index, ()), moving=())
        for index, target in enumerate(targets)
    ]


def _find_values(target: Candidate, content: _Results, rng: random.Random) -> Iterator[Leaf]:
    """Yield values of a message that are in `content`.

    For rows sent by COPY, only the longest column must be in `content`.
    """
    for value in rng.sample(target.values, min(len(target.values), MAX_KEPT)):
        is_long_enough = len(_data_of(target, value)) >= MIN_VALUE_BYTES
        if is_long_enough and _longest_column(target, value) in content:
            yield value


def _data_of(target: Candidate, value: Leaf) -> bytes:
    if value.steps:
        return value.text.encode(errors="replace")
    return target.sent.data[value.at : value.at + value.length]


def _longest_column(target: Candidate, value: Leaf) -> bytes:
    return max(_BETWEEN_COLUMNS.split(_data_of(target, value)), key=len).strip()


def _is_in(value: bytes, content: bytes) -> bool:
    """Return whether the content has the value.

    Digits within a longer number, such as a file's time, do not count.
    """
    if not value.isdigit():
        return value in content
    # The digits come first in the pattern, so that the search can skip ahead to them.
    return re.search(rb"%b(?<!\d%b)(?!\d)" % (value, value), content) is not None
