"""Decides which toxics act on a message."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.reader import Reader
from straybit_faults.proxy.recorder import Recorder
from straybit_faults.toxics import Content, Matcher
from straybit_faults.toxics.content import Decision
from straybit_faults.wire import Message


def eligible_toxics(
    matchers: Mapping[Matcher, int], reader: Reader, start: int, size: int
) -> list[Matcher]:
    """Return the toxics for which a message has the right place and size.

    `matchers` has each toxic with the stream offset from which it counts messages.
    """
    toxics = []
    for matcher, since in matchers.items():
        toxic: Content = matcher.attributes
        if start < since or size < (toxic.min_size or 0):
            continue
        if toxic.after is None or reader.predecessor.matches(toxic.after, since=since):
            toxics.append(matcher)
    return toxics


def note_unnamed(
    matchers: Iterable[Matcher], record: Recorder, reader: Reader, message: Message
) -> None:
    """Record why a message has no identity, if a toxic needs one."""
    for matcher in matchers:
        toxic: Content = matcher.attributes
        is_aimed = (toxic.wire, toxic.message) == (reader.wire.name, message.kind)
        if is_aimed and toxic.needs_identity:
            record.unnamed[reader.wire.name] = message.unnamed


def decide(matcher: Matcher, message: Message, connection: int) -> Alteration | None:
    """Let a toxic count a message, and return its step if it needs the message."""
    toxic: Content = matcher.attributes
    message = message.select(toxic.message, toxic.identity)
    if message.kind != toxic.message or toxic.value_aim is not None:
        return None
    decision = matcher.consider(message, connection - matcher.since)
    if not toxic.wants(matcher.state, decision, connection):
        return None
    seen = decision or Decision(matcher.seen - 1, toxic.control)
    return Alteration(matcher, seen, message=message, is_taken=decision is not None)
