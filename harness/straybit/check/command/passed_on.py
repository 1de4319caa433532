"""Find the values that a command copies from messages into its output or its data.

This module does no I/O.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from straybit.capture.candidates import Candidate, encrypted_data
from straybit.capture.logins import UNKNOWN, Conversations
from straybit.capture.recording import Recording
from straybit.check.planner import MAX_PLACES
from straybit.state.facts import BaselineFacts
from straybit_faults.values import Leaf
from straybit_faults.wire import Direction

MIN_VALUE_BYTES = 2
"""A shorter value may appear in a result by chance."""

MAX_CHANCE_MATCH_BYTES = 3
"""Length up to which a number or word may occur by chance in the encrypted messages of two runs."""

MAX_SEARCHED_BYTES = 4_194_304
"""Number of bytes of a result that are searched."""

MAX_KEPT = 2 * MAX_PLACES
"""Maximum number of messages kept of each kind, and of values kept in each message."""

MAX_SEARCHED_MESSAGES = 1_000
"""Number of messages of each kind whose values are searched for. Each search reads the result."""

_BETWEEN_COLUMNS = re.compile(rb"[\t\n]")


def passed_on(recording: Recording, results: Iterable[BaselineFacts | None]) -> Recording:
    """Return the recording with only the values that reappear in the baseline runs' `results`.

    If nothing reappears, for example because it was encrypted, keep the largest messages.
    """
    known_results = [result for result in results if result is not None]
    if not known_results:
        return msgspec.structs.replace(recording, targets=())
    searched = _keep_values_in(recording.targets, _content_of(known_results))
    targets = [target for target in searched if target.values]
    if not targets:
        targets = _select_largest(recording.targets)
    # A command that passes on replies is a reader. The same words in its requests are not data.
    replies = [target for target in targets if target.sent.direction is Direction.DOWN]
    return msgspec.structs.replace(recording, targets=tuple(replies or targets))


def _content_of(results: Iterable[BaselineFacts]) -> bytes:
    """Return everything that the command printed and left behind, joined for searching."""
    content = bytearray()
    for result in results:
        examples = [varying.example for varying in result.partly.values()]
        for text in (*result.facts.values(), *examples):
            content += text.encode(errors="replace") if isinstance(text, str) else text
            content += b"\0"
    return bytes(content[:MAX_SEARCHED_BYTES])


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


def _keep_values_in(targets: Sequence[Candidate], content: bytes) -> list[Candidate]:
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


def _find_values(target: Candidate, content: bytes, rng: random.Random) -> Iterator[Leaf]:
    """Yield values of a message that are in `content`.

    For rows sent by COPY, only the longest column must be in `content`.
    """
    for value in rng.sample(target.values, min(len(target.values), MAX_KEPT)):
        data = target.sent.data[value.at : value.at + value.length]
        if value.steps:
            data = value.text.encode(errors="replace")
        longest_column = max(_BETWEEN_COLUMNS.split(data), key=len).strip()
        if len(data) >= MIN_VALUE_BYTES and _is_in(longest_column, content):
            yield value


def _is_in(value: bytes, content: bytes) -> bool:
    """Return whether the content has the value.

    Digits within a longer number, such as a file's time, do not count.
    """
    if not value.isdigit():
        return value in content
    # The digits come first in the pattern, so that the search can skip ahead to them.
    return re.search(rb"%b(?<!\d%b)(?!\d)" % (value, value), content) is not None
