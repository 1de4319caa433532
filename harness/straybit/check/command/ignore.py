"""Suggest what to ignore if a command does not print the same lines in each run; pure."""

from __future__ import annotations

import re
from difflib import SequenceMatcher
from itertools import zip_longest

MOST = 4
"""Maximum number of suggested patterns."""

_PARTS = re.compile(r"(\d+)|(\s+)|([^\w\s])\3*|.", re.DOTALL)


def suggest_patterns(one: str, other: str) -> tuple[str, ...]:
    """Return multi-line patterns for what differs between two outputs; numbers match any number.

    Whole lines are ignored if only one of the outputs has them.
    """
    was, now = one.split("\n"), other.split("\n")
    patterns: list[str] = []
    for kind, start, stop, begin, end in SequenceMatcher(
        None, was, now, autojunk=False
    ).get_opcodes():
        if kind == "replace" and stop - start == end - begin:
            patterns += map(_words, was[start:stop], now[begin:end])
        elif kind != "equal":
            patterns += (rf"^{_general(line)}\n?" for line in (*was[start:stop], *now[begin:end]))
    return tuple(dict.fromkeys(patterns))[:MOST]


def _words(was: str, now: str) -> str:
    """Return a pattern from the word before the first difference to the last difference."""
    pairs = list(zip_longest(*(re.split(r"(\s+)", line) for line in (was, now)), fillvalue=""))
    places = [place for place, (one, other) in enumerate(pairs) if one != other]
    start, stop = max(0, places[0] - 2), places[-1] + 1
    words = "".join(_either(one, other) for one, other in pairs[start:stop])
    return f"{'^' * (start == 0)}{words}{'$' * (stop == len(pairs))}"


def _either(one: str, other: str) -> str:
    """Return a pattern that matches both words, or both spaces."""
    general = [_general(word) for word in (one, other)]
    return (
        general[0] if general[0] == general[1] else r"\s*" if (one or other).isspace() else r"\S*"
    )


def _general(text: str) -> str:
    """Return a pattern: any number for a number, any spacing for spacing,
    a run of any length for repeated signs.

    A terminal shows a tab as spaces, so the pattern has neither.
    """
    return _PARTS.sub(_part, text)


def _part(found: re.Match[str]) -> str:
    if found[1] or found[2]:
        return r"\d+" if found[1] else " " if found[2] == " " else r"\s+"
    sign = found[0][0] if found[0][0] == "-" else re.escape(found[0][0])
    return f"{sign}+" if len(found[0]) > 1 else sign
