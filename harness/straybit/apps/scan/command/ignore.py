"""Suggest what to ignore if a command does not print the same lines in each run.

This module does no I/O.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from difflib import SequenceMatcher
from itertools import zip_longest

from straybit.engine.state.facts import BaselineFacts
from straybit.engine.state.templates import Template

MAX_PATTERNS = 4

_TOKEN = re.compile(r"(?P<digits>\d+)|(?P<space>\s+)|(?P<sign>[^\w\s])(?P=sign)*|.", re.DOTALL)


def advise_on_varying_lines(baseline: BaselineFacts) -> Iterator[str]:
    """Yield advice for each text that does not have the same lines in each baseline run."""
    for name, template in baseline.partly.items():
        if isinstance(template, Template) and template.has_other_lines:
            patterns = suggest_patterns(template.example, template.other)
            options = " ".join(f"--ignore {shlex.quote(pattern)}" for pattern in patterns)
            yield (
                f"{name} has different lines in each run; "
                f"to compare the order of the rest too, add {options}"
            )


def suggest_patterns(first: str, second: str) -> tuple[str, ...]:
    """Return multi-line patterns for what differs between two outputs; numbers match any number.

    Whole lines are ignored if only one of the outputs has them.
    """
    first_lines = first.split("\n")
    second_lines = second.split("\n")
    matcher = SequenceMatcher(None, first_lines, second_lines, autojunk=False)
    patterns: list[str] = []
    for operation, old_start, old_stop, new_start, new_stop in matcher.get_opcodes():
        old_lines = first_lines[old_start:old_stop]
        new_lines = second_lines[new_start:new_stop]
        if operation == "replace" and len(old_lines) == len(new_lines):
            patterns += map(_pattern_for_changed_line, old_lines, new_lines)
        elif operation != "equal":
            patterns += (rf"^{_generalise(line)}\n?" for line in old_lines + new_lines)
    return tuple(dict.fromkeys(patterns))[:MAX_PATTERNS]


def _pattern_for_changed_line(old_line: str, new_line: str) -> str:
    """Return a pattern from the word before the first difference to the last difference."""
    old_words = re.split(r"(\s+)", old_line)
    new_words = re.split(r"(\s+)", new_line)
    pairs = list(zip_longest(old_words, new_words, fillvalue=""))
    differing = [index for index, (old, new) in enumerate(pairs) if old != new]
    start = max(0, differing[0] - 2)  # words and spaces alternate
    stop = differing[-1] + 1

    pattern = "".join(_pattern_for_either(old, new) for old, new in pairs[start:stop])
    if start == 0:
        pattern = f"^{pattern}"
    if stop == len(pairs):
        pattern = f"{pattern}$"
    return pattern


def _pattern_for_either(old: str, new: str) -> str:
    """Return a pattern that matches both words, or both spaces."""
    pattern = _generalise(old)
    if pattern == _generalise(new):
        return pattern
    return r"\s*" if (old or new).isspace() else r"\S*"


def _generalise(text: str) -> str:
    """Return a pattern for the text with any numbers, any spacing, and any number of each sign."""
    return _TOKEN.sub(_pattern_for_token, text)


def _pattern_for_token(match: re.Match[str]) -> str:
    token = match[0]
    if match["digits"]:
        return r"\d+"
    if match["space"]:
        # A terminal shows a tab as spaces, so a pattern that users copy cannot contain one.
        return " " if token == " " else r"\s+"
    character = token[0] if token[0] == "-" else re.escape(token[0])
    return f"{character}+" if len(token) > 1 else character
