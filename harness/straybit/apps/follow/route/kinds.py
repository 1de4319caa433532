"""Kinds of messages, and what changes in them after a flip; pure.

If a value takes a form that straybit cannot read, such as encrypted text, flips show its route:
whatever differs later, but never differs between baseline runs, carries the value.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from straybit.apps.follow.words import (
    ENVELOPE_FIELD,
)
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.wire import Direction, Field, FieldClass


class MessageKind(NamedTuple):
    """What equal messages of two runs have in common.

    `name` is the wire's name for the message, and `identity` has `*` in place of ids.
    """

    link: str
    direction: Direction
    name: str
    identity: str

    def describe(self) -> str:
        """Return a phrase such as `LPUSH orders from web to queue`."""
        return f"{self.identity} from {self.sender} to {self.receiver}"

    @property
    def sender(self) -> str:
        """The service that sends such messages."""
        caller, callee = link_ends(self.link)
        return caller if self.direction is Direction.UP else callee

    @property
    def receiver(self) -> str:
        """The service that receives such messages."""
        caller, callee = link_ends(self.link)
        return callee if self.direction is Direction.UP else caller


class Spot(NamedTuple):
    """A field of a kind of message. If `is_leaf`, it is the decoded value with the path `name`."""

    kind: MessageKind
    name: str
    is_leaf: bool = False

    def __str__(self) -> str:
        return f"{self.name} in {self.kind.identity}"


Contents = Mapping[Spot, frozenset[bytes]]
"""What each field, and each value, held in one run."""


def kind_of(message: CapturedMessage) -> MessageKind:
    """Return what identifies a message in other runs."""
    identity = general_name(message.identity)
    return MessageKind(message.link, message.direction, message.kind, identity)


def contents_of(messages: Iterable[CapturedMessage]) -> Contents:
    """Return what the messages of a run hold, by kind of message and field or value."""
    contents: dict[Spot, set[bytes]] = defaultdict(set)
    for message in messages:
        kind = kind_of(message)
        for field in message.fields:
            if field.cls is not FieldClass.PROTOCOL and not _is_envelope(message, field):
                data = message.data[field.at : field.at + message.size_of(field)]
                contents[Spot(kind, field.name)].add(data)
        for leaf in message.leaves:
            if leaf.field.startswith("header.") and ENVELOPE_FIELD.fullmatch(leaf.field):
                continue
            contents[Spot(kind, leaf.path, is_leaf=True)].add(leaf.bytes_in(message.data))
    return {spot: frozenset(data) for spot, data in contents.items()}


def _is_envelope(message: CapturedMessage, field: Field) -> bool:
    """Return whether a field only describes its message."""
    if field.cls is FieldClass.LENGTH:
        return True
    if not ENVELOPE_FIELD.fullmatch(field.name):
        return False
    has_data = any(leaf.field == field.name for leaf in message.leaves)
    return field.name.startswith("header.") or not has_data


def common_contents(runs: Sequence[Contents]) -> Contents:
    """Return what all runs have in common."""
    return {key: data for key, data in runs[0].items() if all(run.get(key) == data for run in runs)}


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
            return not _is_envelope(sent, field)
    return True
