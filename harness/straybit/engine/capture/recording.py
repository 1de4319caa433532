"""Compare the baseline runs of a test, to find the messages that can be flipped.

The kind of a message is its identity with `*` for the parts that change, such as `SET order:*`.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cache

import msgspec

from straybit.engine.capture.candidates import Candidate
from straybit.engine.capture.checksums import Checksums
from straybit.engine.capture.generated import UUID
from straybit.engine.capture.link_names import display_name
from straybit.engine.capture.logins import Conversations
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.engine.capture.rows import evenly_spread, with_ordinals
from straybit.engine.capture.unread import Unread, unread_in
from straybit.engine.capture.variation import MessageVersion, read_versions, sort_values
from straybit_faults.identity import matches
from straybit_faults.values import Leaf
from straybit_faults.wire import Direction

MAX_MESSAGES_BY_PATH = 200
"""Number of messages of one kind in which values are flipped by path.

The proxy must read all earlier messages of the kind, which would slow down a long dump.
"""

_StreamKey = tuple[str, Direction, str]
"""A link, a direction, and the wire's name for a kind of message."""

_SEPARATORS = re.compile(r"([\s:/?&=,;|.#@_-]+)")
_VERSION = re.compile(r"v\d{1,2}")
_ADJACENT_WILDCARDS = re.compile(r"\*(?:[-_.]\*)+")


class Recording(msgspec.Struct, frozen=True, kw_only=True):
    """The baseline runs of one test.

    `captures` omits the first run, which only fills caches and pools.
    `took_s` is the duration of the longest run.
    `targets` has the messages that all runs sent.
    `not_reached` names what is not flipped: messages that only some runs sent, messages that set
    up connections, and generated values, such as ids. `unread` has the traffic that is not decoded.
    """

    captures: tuple[Capture, ...]
    took_s: float
    targets: tuple[Candidate, ...]
    not_reached: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()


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
        for kind, ordinal, versions, earlier in _common_messages(messages_by_run):
            values = sort_values(versions, earlier)
            not_reached.update(f"{name} in {kind}" for name in values.left_out)
            message = versions[-1].message
            fixed = _flippable_values(message, values.fixed, known_checksums, conversations)
            moving = [
                value
                for value in values.moving
                if not known_checksums.is_checksum(message.data, value.leaf)
            ]
            candidates.append(
                Candidate(
                    test=test,
                    kind=kind,
                    ordinal=ordinal,
                    sent=message,
                    values=tuple(fixed),
                    moving=tuple(moving),
                    earlier=earlier,
                )
            )
    not_reached |= _missed_requests(captures, candidates)

    return Recording(
        captures=tuple(captures[1:]),
        took_s=max(took_s for _, took_s in runs[1:]),
        targets=tuple(candidates),
        not_reached=tuple(sorted(not_reached)),
        # A connection that is kept open may show why it cannot be read only in the first run.
        unread=tuple(unread_in([captures[0], captures[-1]])),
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
) -> Iterator[tuple[str, int, Sequence[MessageVersion], dict[str, int]]]:
    """Yield the messages of one stream that every run sent, except those that set it up.

    Each item has the kind, the ordinal among the messages of that kind, the version of the
    message in each run, and the number of earlier values on each path; see `Candidate`.
    """
    kinds = _kinds_by_identity(runs)
    for kind in sorted(set(kinds.values())):
        identities = {identity for identity in kinds if matches(kind, identity)}
        matching_by_run = [dict(with_ordinals(_matching(identities, run))) for run in runs]
        spread = evenly_spread(matching_by_run[-1])
        path_counts = [Counter[str]() for _ in runs]
        read_count = 0
        for ordinal, latest in matching_by_run[-1].items():
            messages = [matching[ordinal] for matching in matching_by_run if ordinal in matching]
            if len(messages) < len(runs):
                continue
            # `SET a:*` also matches `SET a:*:b`, which is a kind of its own.
            is_target = kinds[latest.identity] == kind and not is_setup(latest)
            # Values are counted through all earlier messages, so none of them may be omitted.
            has_paths = ordinal == read_count < MAX_MESSAGES_BY_PATH
            read_count += 1
            # A value that differs between runs can only be flipped in the first rows.
            may_move = has_paths and any(message.data != latest.data for message in messages)
            is_target = is_target and (ordinal in spread or may_move)
            if not (is_target or has_paths):
                continue
            versions = read_versions(messages)
            earlier = _count_paths(versions, path_counts) if has_paths else {}
            if is_target:
                yield kind, ordinal, versions, earlier


def _matching(identities: set[str], messages: Sequence[CapturedMessage]) -> list[CapturedMessage]:
    return [message for message in messages if message.identity in identities]


def _count_paths(
    versions: Sequence[MessageVersion], counts_by_run: Sequence[Counter[str]]
) -> dict[str, int]:
    """Add the values of a message to the counts. Return the earlier counts on which runs agree."""
    earlier = {}
    for path in {leaf.path for leaf in versions[-1].leaves}:
        counts = {counts_in_run[path] for counts_in_run in counts_by_run}
        if len(counts) == 1:
            earlier[path] = counts.pop()
    for version, counts_in_run in zip(versions, counts_by_run, strict=True):
        counts_in_run.update(leaf.path for leaf in version.leaves)
    return earlier


def _flippable_values(
    message: CapturedMessage,
    leaves: Sequence[Leaf],
    checksums: Checksums,
    conversations: Conversations,
) -> Iterator[Leaf]:
    """Yield these values of a message, except logins and checksums."""
    if conversations.is_login(message):
        return
    label = conversations.label(message)
    for leaf in leaves:
        yield from checksums.without(message.data, _with_label(leaf, label))


def _with_label(leaf: Leaf, label: str) -> Leaf:
    if not label:
        return leaf
    former = leaf.former and f"{leaf.former} of {label}"
    return msgspec.structs.replace(leaf, name=f"{leaf.name} of {label}", former=former)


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
    rest = UUID.sub("0", rest)  # one of its groups may have no digit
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
