"""Compare the baseline runs of a test, to find the messages that can be flipped.

The kind of a message is its identity with `*` for the parts that change, such as `SET order:*`.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cache

import msgspec

from straybit.capture.candidates import ENCRYPTED, Candidate, data_in
from straybit.capture.checksums import Checksums
from straybit.capture.link_names import display_name
from straybit.capture.logins import Conversations
from straybit.capture.messages import Capture, CapturedMessage, is_setup
from straybit_faults.about import Value
from straybit_faults.identity import matches
from straybit_faults.wire import Direction

_StreamKey = tuple[str, Direction, str]
"""A link, a direction, and the wire's name for a kind of message."""

_SEPARATORS = re.compile(r"([\s:/?&=,;|.#@_-]+)")
_VERSION = re.compile(r"v\d{1,2}")
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_ADJACENT_WILDCARDS = re.compile(r"\*(?:[-_.]\*)+")


class Recording(msgspec.Struct, frozen=True, kw_only=True):
    """The baseline runs of one test.

    `captures` omits the first run, which only fills caches and pools.
    `took_s` is the duration of the longest run.
    `targets` has the messages that all runs sent.
    `not_reached` names what is not flipped: messages that only some runs sent, messages that set
    up connections, and values that differ between runs.
    """

    captures: tuple[Capture, ...]
    took_s: float
    targets: tuple[Candidate, ...]
    not_reached: tuple[str, ...] = ()


def record(
    test: str, runs: Sequence[tuple[Capture, float]], checksums: Collection[bytes] = ()
) -> Recording:
    """Compare baseline runs, given with their durations in seconds. The first run is not compared.

    `checksums` are those that the test's process computed. They don't count as data.
    """
    known_checksums = Checksums(checksums)
    captures = [capture for capture, _ in runs]
    conversations = Conversations(captures)
    compared_runs = [_by_stream(capture) for capture in captures[1:]]

    candidates: list[Candidate] = []
    not_reached: set[str] = set()
    for stream in sorted(set().union(*compared_runs)):
        messages_by_run = [streams.get(stream, []) for streams in compared_runs]
        for kind, ordinal, versions in _common_messages(messages_by_run):
            varying = _varying_values(versions)
            not_reached.update(f"{name} in {kind}" for name in varying)
            message = versions[-1]
            values = tuple(_flippable_values(message, varying, known_checksums, conversations))
            candidates.append(
                Candidate(test=test, kind=kind, ordinal=ordinal, sent=message, values=values)
            )
    not_reached |= _missed_requests(captures, candidates)

    return Recording(
        captures=tuple(captures[1:]),
        took_s=max(took_s for _, took_s in runs[1:]),
        targets=tuple(candidates),
        not_reached=tuple(sorted(not_reached)),
    )


def _by_stream(capture: Capture) -> dict[_StreamKey, list[CapturedMessage]]:
    streams: dict[_StreamKey, list[CapturedMessage]] = defaultdict(list)
    for message in capture.messages:
        streams[message.link, message.direction, message.kind].append(message)
    return streams


def _missed_requests(captures: Sequence[Capture], candidates: Sequence[Candidate]) -> set[str]:
    """Return the names of the requests that some run sent, but that cannot be flipped."""

    def key_of(message: CapturedMessage) -> tuple[str, Direction, str, str]:
        return message.link, message.direction, message.kind, generalise(message.identity)

    missed: set[tuple[str, Direction, str, str]] = set()
    for capture in captures:
        missed.update(map(key_of, capture.messages))
    missed -= {key_of(candidate.sent) for candidate in candidates}
    return {
        f"{kind} ({display_name(link)})"
        for link, direction, _, kind in missed
        if direction is Direction.UP
    }


def _common_messages(
    runs: Sequence[Sequence[CapturedMessage]],
) -> Iterator[tuple[str, int, Sequence[CapturedMessage]]]:
    """Yield the messages of one stream that every run sent, except those that set it up.

    Each item has the kind, the ordinal among the messages of that kind, and the version of the
    message in each run.
    """
    kinds = _kinds_by_identity(runs)
    for kind in sorted(set(kinds.values())):
        matching_by_run = [_matching(kind, run) for run in runs]
        for ordinal, versions in enumerate(zip(*matching_by_run, strict=False)):
            latest = versions[-1]
            # `SET a:*` also matches `SET a:*:b`, which is a kind of its own.
            if kinds[latest.identity] == kind and not is_setup(latest):
                yield kind, ordinal, versions


def _matching(kind: str, messages: Sequence[CapturedMessage]) -> list[CapturedMessage]:
    return [message for message in messages if matches(kind, message.identity)]


def _varying_values(versions: Sequence[CapturedMessage]) -> set[str]:
    """Return the names of the values that differ between the versions of a message."""
    if all(version.data == versions[-1].data for version in versions):
        return set()
    *earlier, latest = map(_contents, versions)
    varying = set()
    for name, content in latest.items():
        if any(contents.get(name) != content for contents in earlier):
            varying.add(name)
    # Encrypted data always differs, and is flipped nevertheless.
    return varying - {ENCRYPTED}


def _flippable_values(
    message: CapturedMessage,
    varying: Collection[str],
    checksums: Checksums,
    conversations: Conversations,
) -> Iterator[Value]:
    """Yield the values in a message, except logins, checksums and what differs between runs."""
    if conversations.is_login(message):
        return
    label = conversations.label(message)
    for value in data_in(message):
        if value.name in varying:
            continue
        name = f"{value.name} of {label}" if label else value.name
        yield from checksums.without(message.data, msgspec.structs.replace(value, name=name))


def _contents(message: CapturedMessage) -> dict[str, list[bytes]]:
    """Return the bytes of each value, which may occur several times."""
    contents: dict[str, list[bytes]] = defaultdict(list)
    for value in data_in(message):
        contents[value.name].append(message.data[value.at : value.at + value.length])
    return contents


def _kinds_by_identity(runs: Sequence[Sequence[CapturedMessage]]) -> dict[str, str]:
    """Return the kind of each identity.

    An identity that some runs lack, such as one with a random name in it, is merged with its
    counterparts in the other runs.
    """
    kinds: dict[str, str] = {}
    kinds_by_run = []
    for run in runs:
        kinds_in_run = {message.identity: generalise(message.identity) for message in run}
        kinds.update(kinds_in_run)
        kinds_by_run.append(set(kinds_in_run.values()))
    in_every_run = set.intersection(*kinds_by_run)

    def unmatched(run: Sequence[CapturedMessage]) -> list[str]:
        return [message.identity for message in run if kinds[message.identity] not in in_every_run]

    for counterparts in zip(*map(unmatched, runs), strict=False):
        merged = kinds[counterparts[0]]
        for identity in counterparts[1:]:
            merged = merge(merged, kinds[identity]) or merged
        for identity in counterparts:
            if matches(merged, identity):
                kinds[identity] = merged
    return kinds


@cache
def generalise(identity: str) -> str:
    """Write `*` for each UUID and each part with a digit: `GET order:7` becomes `GET order:*`."""
    verb, space, rest = identity.partition(" ")
    rest = _UUID.sub("0", rest)  # one of its groups may have no digit
    parts = ["*" if _is_variable(part) else part for part in _SEPARATORS.split(rest)]
    return verb + space + _ADJACENT_WILDCARDS.sub("*", "".join(parts))


def merge(first: str, second: str) -> str | None:
    """Return the kind that matches both, or None if their verbs or separators differ."""
    # Words and separators alternate in these lists.
    first_parts = _SEPARATORS.split(first)
    second_parts = _SEPARATORS.split(second)
    if first_parts[0] != second_parts[0] or first_parts[1::2] != second_parts[1::2]:
        return None
    pairs = zip(first_parts, second_parts, strict=True)
    return "".join(part if part == other else "*" for part, other in pairs)


def _is_variable(part: str) -> bool:
    return any(map(str.isdigit, part)) and not _VERSION.fullmatch(part)
