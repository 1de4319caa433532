"""What unharmed runs of a test have in common: the messages that can be flipped, and their kinds.

Pure.
The kind of a message is its identity with `*` for the parts that change, such as `SET order:*`.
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
_REPEATED = re.compile(r"\*(?:[-_.]\*)+")


class Recording(msgspec.Struct, frozen=True, kw_only=True):
    """The unharmed runs of one test.

    `exchanges` omits the first run, which only fills caches and pools.
    `took_s` is the duration of the longest one.
    `targets` has the messages that all runs sent.
    `not_reached` has the kinds of messages that only some runs sent, or that set up connections,
    and the values that differ between runs.
    """

    exchanges: tuple[Capture, ...]
    took_s: float
    targets: tuple[Candidate, ...]
    not_reached: tuple[str, ...] = ()


def record(
    test: str, runs: Sequence[tuple[Capture, float]], checksums: Collection[bytes] = ()
) -> Recording:
    """Compare unharmed runs, given with their durations in seconds. The first run is not compared.

    `checksums` are those that the test's process computed; they are no data.
    """
    known, talks = Checksums(checksums), Conversations([exchange for exchange, _ in runs])
    exchanges = [exchange for exchange, _ in runs[1:]]
    streams = [_streams(exchange) for exchange in exchanges]
    targets: list[Candidate] = []
    varying: set[str] = set()
    missed = {
        (stream, generalise(sent.identity))
        for stream, sents in _streams(runs[0][0]).items()
        for sent in sents
    }
    for stream in sorted(set().union(*streams)):
        found = _common(test, [one.get(stream, []) for one in streams], known, talks, varying)
        missed |= {
            (stream, generalise(sent.identity)) for one in streams for sent in one.get(stream, [])
        }
        missed -= {(stream, generalise(target.sent.identity)) for target in found}
        targets += found
    requests = {
        f"{kind} ({display_name(link)})"
        for (link, direction, _), kind in missed
        if direction is Direction.UP
    }
    return Recording(
        exchanges=tuple(exchanges),
        took_s=max(took_s for _, took_s in runs[1:]),
        targets=tuple(targets),
        not_reached=tuple(sorted(varying | requests)),
    )


def _streams(exchange: Capture) -> dict[_StreamKey, list[CapturedMessage]]:
    found: dict[_StreamKey, list[CapturedMessage]] = defaultdict(list)
    for sent in exchange.messages:
        found[sent.link, sent.direction, sent.kind].append(sent)
    return found


def _common(
    test: str,
    runs: Sequence[Sequence[CapturedMessage]],
    checksums: Checksums,
    talks: Conversations,
    varying: set[str],
) -> list[Candidate]:
    """Return the messages of one stream that every run sent,
    and add the values that differ to `varying`.
    """
    kinds = _kinds(runs)
    last = runs[-1]
    targets = []
    for kind in sorted(set(kinds.values())):
        equals = [
            [place for place, sent in enumerate(run) if matches(kind, sent.identity)]
            for run in runs
        ]
        for ordinal, place in enumerate(equals[-1][: min(map(len, equals))]):
            if kinds[last[place].identity] == kind and not is_setup(
                last[place]
            ):  # `SET a:*` also matches `SET a:*:b`
                equal = [run[found[ordinal]] for run, found in zip(runs, equals, strict=True)]
                names = _varying(equal)
                varying.update(f"{name} in {kind}" for name in names)
                values = tuple(_values(last[place], names, checksums, talks))
                targets.append(
                    Candidate(
                        test=test, kind=kind, ordinal=ordinal, sent=last[place], values=values
                    )
                )
    return targets


def _varying(equal: Sequence[CapturedMessage]) -> set[str]:
    """Return the names of the values that differ between these messages.

    Encrypted data always does.
    """
    if all(sent.data == equal[-1].data for sent in equal):
        return set()
    *others, last = map(_contents, equal)
    return {
        name for name, content in last.items() if any(one.get(name) != content for one in others)
    } - {ENCRYPTED}


def _values(
    sent: CapturedMessage, varying: Collection[str], checksums: Checksums, talks: Conversations
) -> Iterator[Value]:
    """Yield the data in a message, except what differs between runs, and checksums."""
    if talks.is_login(sent):
        return
    label = talks.label(sent)
    for value in data_in(sent):
        if value.name not in varying:
            named = (
                msgspec.structs.replace(value, name=f"{value.name} of {label}") if label else value
            )
            yield from checksums.without(sent.data, named)


def _contents(sent: CapturedMessage) -> dict[str, bytes]:
    """Return everything that belongs to each value."""
    found: dict[str, bytes] = {}
    for value in data_in(sent):
        found[value.name] = (
            found.get(value.name, b"") + b"\0" + sent.data[value.at : value.at + value.length]
        )
    return found


def _kinds(runs: Sequence[Sequence[CapturedMessage]]) -> dict[str, str]:
    """Return the kind of each identity.

    If only one run has an identity, merge it with its counterparts in others.
    """
    kinds = {sent.identity: generalise(sent.identity) for run in runs for sent in run}
    everywhere = set.intersection(*({kinds[one.identity] for one in run} for run in runs))
    lonely = [
        [one.identity for one in run if kinds[one.identity] not in everywhere] for run in runs
    ]
    for several in zip(*lonely, strict=False):
        first, *others = map(kinds.__getitem__, several)
        for other in others:
            first = merge(first, other) or first
        kinds.update((identity, first) for identity in several if matches(first, identity))
    return kinds


@cache
def generalise(identity: str) -> str:
    """Write `*` for each part that has a digit: `GET order:7` becomes `GET order:*`."""
    verb, space, rest = identity.partition(" ")
    parts = ["*" if _changes(part) else part for part in _SEPARATORS.split(rest)]
    return verb + space + _REPEATED.sub("*", "".join(parts))


def merge(one: str, other: str) -> str | None:
    """Return the kind that includes both.

    None if they differ in more than the values of some parts.
    """
    ours, theirs = _SEPARATORS.split(one), _SEPARATORS.split(other)
    if len(ours) != len(theirs) or ours[0] != theirs[0] or ours[1::2] != theirs[1::2]:
        return None
    return "".join(a if a == b else "*" for a, b in zip(ours, theirs, strict=True))


def _changes(part: str) -> bool:
    return any(map(str.isdigit, part)) and not _VERSION.fullmatch(part)
