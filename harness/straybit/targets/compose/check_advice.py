"""Advice for a flip whose rejection no pattern of `checks` has matched; pure."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from straybit.quoting import gate
from straybit.quoting.complaints import SERVICE_LOGS, names_a_check

MAX_LINES_SHOWN = 8
MAX_LINE_LENGTH = 300

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_WORD = r"[A-Za-z]+(?:[:_-]+[A-Za-z]+)*"
_PHRASE = re.compile(rf"\b{_WORD}(?: {_WORD})+\b(?!=)")
"""Words without digits, which are the same in each run. They need no escapes in a pattern.

A colon ends a phrase, because the same error may be reported from several places.
"""


def describe_new_lines(check: str, node: str, before: Sequence[str], after: Sequence[str]) -> str:
    """Show what a node has logged after a flip and not `before`, and a pattern for it."""
    known = set(map(_phrases_in, before))
    new_lines = []
    for line in filter(str.strip, after):
        if (phrases := _phrases_in(line)) not in known:
            known.add(phrases)
            new_lines.append(line)
    if not new_lines:
        return f"{node} got the message, and logged nothing new."

    new_lines.sort(key=lambda line: (not names_a_check(line), not SERVICE_LOGS.detect(line)))
    shown = [gate.mask(line) for line in new_lines[:MAX_LINES_SHOWN]]
    advice = [f"{node} got the message, and then logged:"]
    advice += [f"  {_COLOUR.sub('', line).strip()[:MAX_LINE_LENGTH]}" for line in shown]
    earlier = "\n".join(before)
    if unique := [phrase for phrase in _phrases_in(shown[0]) if phrase not in earlier]:
        pattern = max(unique, key=lambda phrase: (names_a_check(phrase), len(phrase)))
        advice.append("If the first line is the rejection, put this under `checks` in x-straybit:")
        advice.append(f"  {check}: {json.dumps(pattern)}")
    return "\n".join(advice)


def _phrases_in(line: str) -> tuple[str, ...]:
    """Return the phrases of a line, or else its single words."""
    plain = _COLOUR.sub("|", line)
    return tuple(_PHRASE.findall(plain) or re.findall(r"\b[A-Za-z_]+\b", plain))
