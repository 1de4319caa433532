"""Quick checks that some bytes are exactly one ordinary message of the wire `resp`.

They reject a value that contains a line end, which leaves it to the parser.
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


def skim_command(data: bytes) -> list[bytes] | None:
    """Return the name and any first argument if `data` is one ordinary command, otherwise None."""
    lines = data.split(b"\r\n")
    if _is_array(lines) and _is_ordinary(lines[2]):
        return lines[2:5:2]
    return None


def is_one_reply(data: bytes) -> bool:
    """Return whether `data` is one reply: a single value, or an array of strings."""
    lines = data.split(b"\r\n")
    count = len(lines)
    if count == 2:
        return not lines[1] and (data[0] in _ONE_LINE or lines[0] in _EMPTY)
    if count == 3:
        return not lines[2] and lines[0] == b"$%d" % len(lines[1])
    return _is_array(lines)


def _is_array(lines: list[bytes]) -> bool:
    """Return whether the lines are an array of one or more strings, and nothing else."""
    last = len(lines) - 1
    if last < 3 or not last & 1 or lines[last] or lines[0] != b"*%d" % (last >> 1):
        return False
    while last > 1:
        last -= 2
        if lines[last] != b"$%d" % len(lines[last + 1]):
            return False
    return True


@lru_cache(maxsize=256)
def _is_ordinary(name: bytes) -> bool:
    return _SPECIAL.match(name) is None
