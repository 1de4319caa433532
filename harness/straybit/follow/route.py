"""Kinds of messages, and what changes in them after a flip; pure.

If a value takes a form that straybit cannot read, such as encrypted text, flips show its route:
whatever differs later, but never differs between baseline runs, carries the value.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from straybit.capture.message_names import general_name
from straybit.capture.messages import CapturedMessage
from straybit.targets.compose.traffic import link_ends
from straybit_faults.wire import Direction, FieldClass

Kind = tuple[str, Direction, str, str]
"""What equal messages of two runs have in common:
their link, direction, kind, and identity without ids.
"""

Spot = tuple[Kind, str]
"""A field or a value of a kind of message."""

Contents = Mapping[Spot, frozenset[bytes]]
"""What each field, and each value, held in one run."""

_IGNORED = re.compile(
    r"header\.(date|content-length|host|user-agent|etag)|status|reason|version", re.I
)
"""Fields that say nothing about a value."""


def kind_of(sent: CapturedMessage) -> Kind:
    """Return what identifies a message in other runs."""
    return sent.link, sent.direction, sent.kind, general_name(sent.identity)


def sender_of(kind: Kind) -> str:
    """Return the service that sends a kind of message."""
    caller, callee = link_ends(kind[0])
    return caller if kind[1] is Direction.UP else callee


def receiver_of(kind: Kind) -> str:
    """Return the service that receives a kind of message."""
    caller, callee = link_ends(kind[0])
    return callee if kind[1] is Direction.UP else caller


def contents_of(messages: Iterable[CapturedMessage]) -> Contents:
    """Return what the messages of a run hold, by kind of message and field or value."""
    found: dict[Spot, set[bytes]] = defaultdict(set)
    for sent in messages:
        kind = kind_of(sent)
        for field in sent.fields:
            if _IGNORED.match(field.name) is None and field.cls not in (
                FieldClass.LENGTH,
                FieldClass.PROTOCOL,
            ):
                found[kind, field.name].add(sent.data[field.at : field.at + sent.size_of(field)])
        for leaf in sent.leaves:
            if _IGNORED.match(leaf.field) is None:
                # The space keeps it apart from a field of that name.
                found[kind, f"{leaf.path} "].add(leaf.bytes_in(sent.data))
    return {key: frozenset(said) for key, said in found.items()}


def common_contents(runs: Sequence[Contents]) -> Contents:
    """Return what all runs have in common."""
    return {key: said for key, said in runs[0].items() if all(run.get(key) == said for run in runs)}


def find_changes(
    usual: Contents, messages: Iterable[CapturedMessage], earlier: Iterable[CapturedMessage] = ()
) -> dict[Spot, bytes]:
    """Return contents of the fields in `usual` that are neither there nor in `earlier`."""
    now, old = contents_of(messages), contents_of(earlier)
    return {
        key: min(new)
        for key in now
        if key in usual and (new := now[key].difference(usual[key], old.get(key, ())))
    }


def holds_data(sent: CapturedMessage, at: int) -> bool:
    """Return whether the byte at `at` belongs to data, and not to the protocol."""
    for field in sent.fields:
        if field.at <= at < field.at + sent.size_of(field):
            return _IGNORED.match(field.name) is None and field.cls is not FieldClass.LENGTH
    return True
