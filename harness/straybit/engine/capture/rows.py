"""Messages among which the rows of long results are only a sample; see `straybit_faults.sampling`.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from straybit.engine.capture.messages import CapturedMessage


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
    ordinals: set[int] = set()
    for result in _results_in(messages):
        longest_gap = max(message.omitted_rows for message in result.values())
        stride = 1 << longest_gap.bit_length()
        ordinals.update(ordinal for ordinal, message in result.items() if message.row % stride == 0)
    return ordinals


def _results_in(messages: Mapping[int, CapturedMessage]) -> list[dict[int, CapturedMessage]]:
    """Group the rows by their results. Any other message is a group of its own."""
    results: list[dict[int, CapturedMessage]] = []
    by_connection: dict[int, dict[int, CapturedMessage]] = {}
    for ordinal, message in messages.items():
        if message.row == 0 or message.connection not in by_connection:
            results.append({})
            by_connection[message.connection] = results[-1]
        by_connection[message.connection][ordinal] = message
    return results
