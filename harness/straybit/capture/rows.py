"""Messages among which the rows of long results are only a sample; see `straybit_faults.sampling`.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from straybit.capture.messages import CapturedMessage
from straybit_faults.sampling import stride_at


def with_ordinals(messages: Iterable[CapturedMessage]) -> Iterator[tuple[int, CapturedMessage]]:
    """Number the messages of one kind as the proxy does, which also counts the omitted rows."""
    ordinal = 0
    for message in messages:
        yield ordinal, message
        ordinal += 1 + message.omitted_rows


def evenly_spread(messages: Mapping[int, CapturedMessage]) -> set[int]:
    """Return the ordinals of rows at equal distances in each result, and of all other messages.

    A sample is densest at the start of a result, where it would attract most of the flips.
    """
    ordinals = set()
    strides: dict[int, int] = {}
    for ordinal, message in reversed(list(messages.items())):
        last_row = message.row + message.omitted_rows
        stride = strides.setdefault(message.connection, stride_at(last_row))
        if message.row % stride == 0:
            ordinals.add(ordinal)
        if message.row == 0:
            del strides[message.connection]
    return ordinals
