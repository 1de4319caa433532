"""Advice for a fault whose rejection no pattern of `checks` has matched; pure."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from straybit.quoting import gate
from straybit.quoting.complaints import SERVICE_LOGS, Complaint, mentions_damage, names_a_check

DISK_CHECK = "disk-checksum"
"""The name to suggest for the check of a file."""
MAX_LINES_SHOWN = 8
MAX_LINE_LENGTH = 300
MAX_WHOLE_LENGTH = 40

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_WORD = r"[A-Za-z]+(?:[:_-]+[A-Za-z]+)*"
_PHRASE = re.compile(rf"\b{_WORD}(?: {_WORD})+\b(?!=)")
"""Words without digits, which are the same in each run. They need no escapes in a pattern.

A colon ends a phrase, because the same error may be reported from several places.
"""


def describe_new_lines(
    check: str,
    node: str,
    before: Sequence[str],
    after: Sequence[str],
    *,
    event: str = "got the message",
) -> str:
    """Show what a node has logged `after` a fault and not `before`, and a pattern for it."""
    known = set(map(phrases_in, before))
    new_lines = []
    for line in filter(str.strip, after):
        if (phrases := phrases_in(line)) not in known:
            known.add(phrases)
            new_lines.append(line)
    if not new_lines:
        return f"{node} {event}, and logged nothing new."

    new_lines.sort(key=lambda line: (not names_a_check(line), not SERVICE_LOGS.detect(line)))
    shown = [gate.mask(line) for line in new_lines[:MAX_LINES_SHOWN]]
    advice = [f"{node} {event}, and then logged:"]
    advice += [f"  {_excerpt(line)}" for line in shown]
    earlier = "\n".join(before)
    if unique := [phrase for phrase in phrases_in(shown[0]) if phrase not in earlier]:
        pattern = max(unique, key=_weight)
        advice.append("If the first line is the rejection, put this under `checks` in x-straybit:")
        advice.append(f"  {check}: {json.dumps(pattern)}")
    return "\n".join(advice)


def _excerpt(line: str) -> str:
    """Shorten a line around its main phrase, which comes late in a log of JSON."""
    plain = without_colours(line).strip()
    phrase = max(phrases_in(line), key=_weight, default="")
    position = plain.find(phrase)
    if position + len(phrase) <= MAX_LINE_LENGTH:
        return plain[:MAX_LINE_LENGTH]
    start = max(0, position - MAX_LINE_LENGTH // 3)
    return f"...{plain[start : start + MAX_LINE_LENGTH]}"


def without_colours(line: str) -> str:
    """Return a log line without the codes that colour it in a terminal."""
    return _COLOUR.sub("", line)


def main_phrase(line: str) -> str:
    """Return the words of a log line that say best what went wrong. A short line stays whole."""
    if len(line) <= MAX_WHOLE_LENGTH:
        return line
    phrase = max(phrases_in(line), key=_weight, default="")
    if mentions_damage(phrase) or SERVICE_LOGS.detect(phrase):
        return phrase[:MAX_LINE_LENGTH]
    return Complaint("", line).brief


def _weight(phrase: str) -> tuple[bool, bool, int]:
    return names_a_check(phrase), mentions_damage(phrase), len(phrase)


def phrases_in(line: str) -> tuple[str, ...]:
    """Return the phrases of a line, or else its single words."""
    plain = _COLOUR.sub("|", line)
    return tuple(_PHRASE.findall(plain) or re.findall(r"\b[A-Za-z_]+\b", plain))
