"""Quick checks that some bytes are exactly one ordinary message of the wire `resp`.

They reject a value that contains a line end, which leaves it to the parser.
They run for every request, so they look up what they could compute.
"""

from __future__ import annotations

import re
from functools import lru_cache

_SPECIAL = re.compile(
    rb"[PS]?(UN)?SUBSCRIBE|MONITOR|CLIENT|REPLCONF|P?SYNC|AUTH|.*[^\0-\x7f]",
    re.IGNORECASE | re.DOTALL,
)
"""Matches the names of commands that may change how replies are read or named."""

_ONE_LINE = frozenset(b"+-:,(#_")
_EMPTY = frozenset({b"$-1", b"*-1", b"*0"})

_STRING_SIZES = {b"$%d" % size: size for size in range(4_097)}
_ARRAY_ENDS = {b"*%d" % count: 2 * count + 1 for count in range(1, 257)}
"""The index of the empty line after an array of strings, by the array's first line."""


def split_array(data: bytes) -> list[bytes] | None:
    """Return the lines of `data` if it is one array of one or more strings, otherwise None."""
    lines = data.split(b"\r\n")
    index = len(lines) - 1
    if _ARRAY_ENDS.get(lines[0]) != index or lines[index]:
        return None
    while index > 1:
        index -= 2
        if _STRING_SIZES.get(lines[index]) != len(lines[index + 1]):
            return None
    return lines


@lru_cache(maxsize=256)
def is_ordinary_command(name: bytes) -> bool:
    """Return whether a command has exactly one reply, and no effect on how others are read."""
    return _SPECIAL.match(name) is None


def is_one_reply(data: bytes) -> bool:
    """Return whether `data` is one reply: a single value, or an array of strings."""
    line, end, rest = data.partition(b"\r\n")
    if not rest:
        return bool(end) and (data[0] in _ONE_LINE or line in _EMPTY)
    return _STRING_SIZES.get(line) == len(rest) - 2 or split_array(data) is not None


def is_exchange(command: bytes, reply: bytes) -> bool:
    """Return whether these are one ordinary command and one reply."""
    lines = split_array(command)
    return lines is not None and is_ordinary_command(lines[2]) and is_one_reply(reply)
