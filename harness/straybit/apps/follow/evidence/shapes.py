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

from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.requests import asks_for, is_to_database
from straybit.apps.follow.words import (
    MAYBE_AMOUNT_NAME,
)
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.replies import refusal_in
from straybit_faults.operation import OperationKind
from straybit_faults.values.flips import to_decimal

_FLAG = re.compile(rb'"[\w-]{1,40}"\s*:\s*(?:true|false|null)\b')
_AMOUNT_IN_TEXT = re.compile(r"(?<![\d.])(?<!\d:)\d{1,9}(?:\.\d{1,4}|,\d\d)(?![.,]?\d)")
"""A number with decimal places that is no time, version or address."""


class Trait(NamedTuple):
    """A trait of a kind of message: its status, a member, a flag, or an `amount` in a member."""

    kind: MessageKind
    name: str
    amount: Decimal | None = None

    def describe(self) -> str:
        """Return the words with which a report names the trait."""
        return f"{self.name} in {self.kind.identity}" if self.name else self.kind.identity


def traits_of(messages: Iterable[CapturedMessage]) -> set[Trait]:
    """Return the traits of some messages."""
    return {trait for message in messages if not is_setup(message) for trait in _traits(message)}


def _traits(message: CapturedMessage) -> Iterator[Trait]:
    kind = kind_of(message)
    status = message.protocol.http_status(message)
    yield Trait(kind, f"status {status[0]}xx" if status else "")
    if refusal_in(message):  # an error may quote what it has computed
        return
    for flag in _FLAG.findall(message.data):
        yield Trait(kind, flag.decode())
    is_about_keys = is_to_database(message) and not message.protocol.has_tables
    has_indices = is_about_keys and asks_for(message, OperationKind.READ, OperationKind.FETCH)
    for leaf in message.leaves:
        if leaf.field.startswith("header."):
            continue
        yield Trait(kind, leaf.path)
        if has_indices:  # or timeouts, but no amounts
            continue
        if MAYBE_AMOUNT_NAME.search(leaf.name) and (amount := to_decimal(leaf.text)) is not None:
            yield Trait(kind, leaf.path, abs(amount))
        elif leaf.type != "time":
            yield from (Trait(kind, leaf.path, amount) for amount in amounts_in(leaf.text))


def amounts_in(text: str) -> set[Decimal]:
    """Return the numbers with decimal places in a text."""
    return {Decimal(amount.replace(",", ".")) for amount in _AMOUNT_IN_TEXT.findall(text)}
