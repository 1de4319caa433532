"""Which messages of an unknown protocol certainly do not belong to a login; pure.

Nothing tells where a login ends, but a server gives the same answers to the logins of all tests.
So everything is left alone until the first answer that depends on the test:
it is always the same in one test, and always another one in a second test.
All tests run once before any of them is repeated,
so a time or a counter in the answer does not look like that:
if it is the same whenever the first test runs,
it is the same for a second test that ran in between.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from hashlib import blake2b

import msgspec

from straybit.capture.candidates import Candidate
from straybit.capture.link_names import display_name
from straybit.capture.logins import UNKNOWN, ConnectionKey, connections_in
from straybit.capture.messages import Capture
from straybit.capture.recording import Recording
from straybit_faults.wire import Direction

Answers = Mapping[ConnectionKey, Sequence[bytes]]


def answers_in(exchange: Capture) -> Answers:
    """Return digests of the answers in each conversation whose protocol is unknown."""
    return {
        key: [
            blake2b(one.data, digest_size=16).digest()
            for one in messages
            if one.direction is Direction.DOWN
        ]
        for key, messages in connections_in(exchange).items()
    }


def without_logins(
    recordings: Mapping[str, Recording], earlier: Mapping[str, Answers]
) -> dict[str, Recording]:
    """Return the recordings without targets that may belong to a login.

    `earlier` has the answers that each test got before any test was recorded.
    """
    usual = {
        test: _constant([earlier.get(test, {}), *map(answers_in, recording.exchanges)])
        for test, recording in recordings.items()
    }
    given: dict[tuple[str, int], set[bytes]] = defaultdict(set)
    for answers in usual.values():
        for (link, _), digests in answers.items():
            for place, digest in digests.items():
                given[link, place].add(digest)
    return {
        test: _remove_logins(recording, usual[test], given)
        for test, recording in recordings.items()
    }


def _constant(runs: Sequence[Answers]) -> dict[ConnectionKey, dict[int, bytes]]:
    """Return the answers that are the same in all runs of a test,
    by their number in the conversation.
    """
    first, *others = runs
    return {
        key: {
            place: digest
            for place, digest in enumerate(digests)
            if all(
                place < len(other.get(key, ())) and other[key][place] == digest for other in others
            )
        }
        for key, digests in first.items()
    }


def _remove_logins(
    recording: Recording,
    usual: Mapping[ConnectionKey, Mapping[int, bytes]],
    given: Mapping[tuple[str, int], Collection[bytes]],
) -> Recording:
    """Remove targets that precede the first answer that depends on the test."""
    first = {
        key: min((place for place in answers if len(given[key[0], place]) > 1), default=None)
        for key, answers in usual.items()
    }
    free = set.intersection(*(_places_after(exchange, first) for exchange in recording.exchanges))
    kept = tuple(
        one for one in recording.targets if one.sent.wire != UNKNOWN or _place(one) in free
    )
    lost = {
        f"{one.kind} ({display_name(one.sent.link)})"
        for one in recording.targets
        if one not in kept
    }
    return msgspec.structs.replace(
        recording, targets=kept, not_reached=tuple(sorted({*recording.not_reached, *lost}))
    )


def _places_after(
    exchange: Capture, first: Mapping[ConnectionKey, int | None]
) -> set[tuple[str, Direction, int]]:
    """Return the places of messages that do not precede that answer.

    `first` has its number in each conversation.
    """
    free: set[int] = set()
    for key, messages in connections_in(exchange).items():
        answers = [place for place, sent in enumerate(messages) if sent.direction is Direction.DOWN]
        start = first.get(key)
        if start is not None and start < len(answers):
            free.update(map(id, messages[answers[start] :]))
    places: dict[tuple[str, Direction], int] = defaultdict(int)
    found = set()
    for sent in exchange.messages:
        if sent.wire == UNKNOWN:
            if id(sent) in free:
                found.add((sent.link, sent.direction, places[sent.link, sent.direction]))
            places[sent.link, sent.direction] += 1
    return found


def _place(target: Candidate) -> tuple[str, Direction, int]:
    return target.sent.link, target.sent.direction, target.ordinal
