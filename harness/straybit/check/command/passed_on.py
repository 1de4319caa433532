"""The values that a command passes on:
they are in a message, and in what the command prints or leaves behind; pure.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from straybit.capture.candidates import ENCRYPTED, MAX_PLACES, Candidate
from straybit.capture.logins import UNKNOWN, Conversations
from straybit.capture.recording import Recording
from straybit.state.facts import UsualFacts
from straybit_faults.about import Value, whole
from straybit_faults.wire import Direction

SHORTEST = 2
"""Minimum size of a value, in bytes; a shorter one may appear in a result by chance."""

BY_CHANCE = 3
"""Length up to which a number or word may occur by chance in the encrypted messages of two runs."""

LARGEST = 4_194_304
"""Number of bytes of a result that are searched."""

MOST = 2 * MAX_PLACES
"""Maximum number of messages of each kind, and of values in each of them, that are kept;
more are never flipped.
"""

MAX_SEARCHED = 1_000
"""Maximum number of messages of each kind whose values are searched for:
each search may read the whole result.
"""

_BETWEEN_COLUMNS = re.compile(rb"[\t\n]")


def passed_on(recording: Recording, results: Iterable[UsualFacts | None]) -> Recording:
    """Return the recording with those values only; `results` are what unharmed runs have in common.

    If replies have some, the command reads data, and the same words in its requests are no data.
    If nothing reappears, such as data that was encrypted,
    these are the messages with the longest values.
    """
    known = [result for result in results if result is not None]
    if not known:
        return msgspec.structs.replace(recording, targets=())
    found = bytearray()
    for result in known:
        for text in (*result.facts.values(), *(one.example for one in result.partly.values())):
            found += text.encode(errors="replace") if isinstance(text, str) else text
            found += b"\0"
    targets = [
        target
        for target in _keep_values_in(recording.targets, bytes(found[:LARGEST]))
        if target.values
    ]
    targets = targets or _select_largest(recording.targets)
    replies = [target for target in targets if target.sent.direction is Direction.DOWN]
    return msgspec.structs.replace(recording, targets=tuple(replies or targets))


def _select_largest(targets: Sequence[Candidate]) -> list[Candidate]:
    """Return the messages of the kind that has the longest value;
    lists of files have many short ones.
    """
    if not targets:
        return []
    row = max(
        targets, key=lambda target: max((value.length for value in target.values), default=0)
    ).row
    return [target for target in targets if target.row == row]


def as_a_whole(recording: Recording) -> Recording:
    """Return the recording with each message as one value,
    for unknown protocols that encrypt everything, such as SSH.

    Logins are left out. A recording that has values is returned unchanged.
    """
    if _has_values(recording):
        return recording
    talks = Conversations(recording.exchanges)
    targets = (
        msgspec.structs.replace(
            target, values=tuple(whole(target.sent, one, ENCRYPTED) for one in target.sent.fields)
        )
        for target in recording.targets
        if target.sent.wire == UNKNOWN and not talks.is_login(target.sent)
    )
    return msgspec.structs.replace(recording, targets=tuple(targets))


def _has_values(recording: Recording) -> bool:
    """Return whether there is a value,
    other than a few characters that random bytes may have in each run.
    """
    earlier = {sent.data for sent in recording.exchanges[0].messages}
    return any(
        target.sent.wire != UNKNOWN or value.length > BY_CHANCE or target.sent.data in earlier
        for target in recording.targets
        for value in target.values
    )


def _keep_values_in(targets: Sequence[Candidate], content: bytes) -> list[Candidate]:
    """Return the messages with only those values that are in `content`."""
    chance = random.Random(0)
    searched: Counter[object] = Counter()
    found: Counter[object] = Counter()
    values: dict[int, tuple[Value, ...]] = {}
    for place in chance.sample(range(len(targets)), len(targets)):
        row = targets[place].row
        if searched[row] < MAX_SEARCHED and found[row] < MOST:
            values[place] = tuple(_find_values(targets[place], content, chance))
            searched[row] += 1
            found[row] += bool(values[place])
    return [
        msgspec.structs.replace(target, values=values.get(place, ())) if target.values else target
        for place, target in enumerate(targets)
    ]


def _find_values(target: Candidate, content: bytes, chance: random.Random) -> Iterator[Value]:
    """Yield values of a message that are in `content`.

    Of rows that COPY sends, the longest column has to be there.
    """
    for one in chance.sample(target.values, min(len(target.values), MOST)):
        columns = _BETWEEN_COLUMNS.split(target.sent.data[one.at : one.at + one.length])
        if one.length >= SHORTEST and _is_in(max(columns, key=len).strip(), content):
            yield one


def _is_in(value: bytes, content: bytes) -> bool:
    """Return whether the content has the value.

    Digits within a longer number, such as a file's time, do not count.
    """
    # The digits come first in the pattern, so that the search can skip ahead to them.
    return (
        bool(re.search(rb"%b(?<!\d%b)(?!\d)" % (value, value), content))
        if value.isdigit()
        else value in content
    )
