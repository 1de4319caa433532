"""Find the messages of an unknown protocol that certainly follow the login.

Nothing marks the end of a login, but a server gives the same answers to the logins of all tests.
So nothing is flipped before the first answer that depends on the test.
Such an answer is constant across the runs of each test, but differs between two tests.

A time or a counter in an answer does not qualify. All tests run once before any test is repeated.
So if a time or a counter is constant across the runs of one test, it has the same value in the
tests that ran in between.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from hashlib import blake2b

import msgspec

from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.link_names import display_name
from straybit.engine.capture.logins import UNKNOWN, ConnectionKey, connections_in
from straybit.engine.capture.messages import Capture
from straybit.engine.capture.recording import Recording
from straybit_faults.wire import Direction

Answers = Mapping[ConnectionKey, Sequence[bytes]]
"""The digests of the answers on each connection, in order."""

_ConstantAnswers = dict[ConnectionKey, dict[int, bytes]]
"""The digests of the answers that all runs of a test got, by their index on each connection."""

_Position = tuple[str, Direction, int]
"""A link, a direction, and the index of a message on that link in that direction."""


def answers_in(capture: Capture) -> Answers:
    """Return digests of the answers on each connection whose protocol is unknown."""
    digests = {}
    for key, messages in connections_in(capture).items():
        answers = [message for message in messages if message.direction is Direction.DOWN]
        digests[key] = [blake2b(answer.data, digest_size=16).digest() for answer in answers]
    return digests


def without_logins(
    recordings: Mapping[str, Recording], earlier: Mapping[str, Answers]
) -> dict[str, Recording]:
    """Return the recordings without targets that may belong to a login.

    `earlier` has the answers that each test got before any test was recorded.
    """
    constant_by_test = {}
    for test, recording in recordings.items():
        runs = [earlier.get(test, {}), *map(answers_in, recording.captures)]
        constant_by_test[test] = _constant_answers(runs)
    test_dependent = _test_dependent_answers(constant_by_test.values())
    return {
        test: _remove_logins(recording, constant_by_test[test], test_dependent)
        for test, recording in recordings.items()
    }


def _constant_answers(runs: Sequence[Answers]) -> _ConstantAnswers:
    """Return the answers that are the same in all runs of a test."""
    constant: _ConstantAnswers = {}
    for key in runs[0]:
        constant[key] = {}
        answers_by_run = [run.get(key, ()) for run in runs]
        for index, versions in enumerate(zip(*answers_by_run, strict=False)):
            if len(set(versions)) == 1:
                constant[key][index] = versions[0]
    return constant


def _test_dependent_answers(tests: Iterable[_ConstantAnswers]) -> set[tuple[str, int]]:
    """Return the link and index of each constant answer that differs between connections."""
    versions: dict[tuple[str, int], set[bytes]] = defaultdict(set)
    for constant in tests:
        for (link, _), digests in constant.items():
            for index, digest in digests.items():
                versions[link, index].add(digest)
    return {answer for answer, digests in versions.items() if len(digests) > 1}


def _remove_logins(
    recording: Recording, constant: _ConstantAnswers, test_dependent: Collection[tuple[str, int]]
) -> Recording:
    """Remove the targets that precede the first answer that depends on the test."""
    first_answers = {}
    for key, digests in constant.items():
        link, _ = key
        indexes = [index for index in digests if (link, index) in test_dependent]
        if indexes:
            first_answers[key] = min(indexes)
    safe_by_run = [_positions_from(capture, first_answers) for capture in recording.captures]
    safe = set.intersection(*safe_by_run)

    kept = []
    not_reached = set(recording.not_reached)
    for candidate in recording.targets:
        if candidate.sent.wire != UNKNOWN or _position_of(candidate) in safe:
            kept.append(candidate)
        else:
            not_reached.add(f"{candidate.kind} ({display_name(candidate.sent.link)})")
    return msgspec.structs.replace(
        recording, targets=tuple(kept), not_reached=tuple(sorted(not_reached))
    )


def _positions_from(capture: Capture, first_answers: Mapping[ConnectionKey, int]) -> set[_Position]:
    """Return the positions of a given answer and all later messages on its connection.

    `first_answers` has the index of that answer on each connection.
    """
    included_ids: set[int] = set()
    for key, messages in connections_in(capture).items():
        answer_indexes = [
            index for index, message in enumerate(messages) if message.direction is Direction.DOWN
        ]
        first_answer = first_answers.get(key)
        if first_answer is not None and first_answer < len(answer_indexes):
            start = answer_indexes[first_answer]
            included_ids.update(map(id, messages[start:]))

    counts: dict[tuple[str, Direction], int] = defaultdict(int)
    positions = set()
    for message in capture.messages:
        if message.wire != UNKNOWN:
            continue
        stream = (message.link, message.direction)
        if id(message) in included_ids:
            positions.add((*stream, counts[stream]))
        counts[stream] += 1
    return positions


def _position_of(candidate: Candidate) -> _Position:
    return candidate.sent.link, candidate.sent.direction, candidate.ordinal
