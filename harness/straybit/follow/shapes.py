"""The shape of a run: what its messages have in common although ids and times differ.

A service that ignores a wrong value leaves the shape as it is. One that uses it may take another
branch, set a flag, or send an amount that it has computed.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import NamedTuple

from straybit.capture.messages import CapturedMessage, is_setup
from straybit.follow.route import Kind, kind_of
from straybit.targets.compose.conversation import is_fetch, is_lookup, refusal_in, status_of
from straybit_faults.values.flips import to_decimal
from straybit_faults.wire import Direction

_FLAG = re.compile(rb'"[\w-]{1,40}"\s*:\s*(?:true|false|null)\b')
_AMOUNT_IN_TEXT = re.compile(r"(?<![\d.])(?<!\d:)\d{1,9}(?:\.\d{1,4}|,\d\d)(?![.,]?\d)")
"""A number with decimal places that is no time, version or address."""
_AMOUNT_NAME = re.compile(
    r"total|sum|amount|balance|tax|gross|net|cost|price|cents|revenue|credit|debit|^value$", re.I
)


_DURATION_NAME = re.compile(r"took|elapsed|duration|uptime|latency|time$|_ms$", re.IGNORECASE)


class Trait(NamedTuple):
    """A trait of a kind of message: its status, a member, a flag, or an `amount` in a member."""

    kind: Kind
    name: str
    amount: Decimal | None = None


def traits_of(messages: Iterable[CapturedMessage]) -> set[Trait]:
    """Return the traits of some messages."""
    return {trait for message in messages if not is_setup(message) for trait in _traits(message)}


def _traits(message: CapturedMessage) -> Iterator[Trait]:
    kind = kind_of(message)
    status = status_of([message]) if message.wire == "http1" else b""
    yield Trait(kind, f"status {status.decode()}xx" if status else "")
    if refusal_in(message):  # an error may quote what it has computed
        return
    for flag in _FLAG.findall(message.data):
        yield Trait(kind, flag.decode())
    has_indices = message.wire == "resp" and (is_lookup(message) or is_fetch(message))
    for leaf in message.leaves:
        if leaf.field.startswith("header."):
            continue
        yield Trait(kind, leaf.path)
        if has_indices and message.direction is Direction.UP:  # or timeouts, but no amounts
            continue
        if _AMOUNT_NAME.search(leaf.name) and (amount := to_decimal(leaf.text)) is not None:
            yield Trait(kind, leaf.path, abs(amount))
        elif leaf.type != "time" and not _DURATION_NAME.search(leaf.name):
            yield from (Trait(kind, leaf.path, amount) for amount in amounts_in(leaf.text))


def amounts_in(text: str) -> set[Decimal]:
    """Return the numbers with decimal places in a text."""
    return {Decimal(amount.replace(",", ".")) for amount in _AMOUNT_IN_TEXT.findall(text)}
