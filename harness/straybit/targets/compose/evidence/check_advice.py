"""Suggest a pattern for `checks` when a node's log line about a fault has matched none. No I/O."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from straybit.quoting import gate
from straybit.quoting.complaints import SERVICE_LOGS, Complaint, mentions_damage, names_a_check
from straybit.quoting.excerpts import remove_colours, whole_words

DISK_CHECK = "disk-checksum"
"""The name to suggest for a check that detects damage in a file."""
MESSAGE_CHECK = "message-checksum"
MAX_LINES_SHOWN = 8
MAX_LINES_SUGGESTED = 3
"""How many log lines are quoted if the test has not asked for a detection."""
MAX_LINE_LENGTH = 300
MAX_WHOLE_LENGTH = 40

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_JSON_ESCAPE = re.compile(r'\\+(?:["nrt]|u[0-9a-f]{4})')
_LETTERS = r"(?:(?i:crc\d+c?|md5|sha\d+)|[A-Za-z]+)"
_WORD = rf"{_LETTERS}(?:[:_-]+{_LETTERS})*"
_PHRASE = re.compile(rf"\b{_WORD}(?: {_WORD})+\b(?!=)")
"""Matches a phrase of words without numbers, which is the same in each run.

Such words need no escapes in a pattern. A colon ends a phrase, because the same error may be
reported from several places.
"""


def describe_new_lines(
    check: str,
    node: str,
    before: Sequence[str],
    after: Sequence[str],
    *,
    event: str = "got the message",
) -> str:
    """Quote a node's log lines that are new after a fault, and suggest a regex for `checks`."""
    advice = suggest_pattern(check, f"{node} {event}", before, after, max_lines=MAX_LINES_SHOWN)
    return "\n".join(advice) or f"{node} {event}, and logged nothing new."


def suggest_pattern(
    check: str,
    event: str,
    before: Sequence[str],
    after: Sequence[str],
    *,
    max_lines: int = MAX_LINES_SUGGESTED,
) -> list[str]:
    """Return advice that quotes a node's new log lines after a fault, and suggests a regex.

    The regex is for the description's `checks`, so that such a line counts as a detection. Return
    an empty list if no line is new.
    """
    known = set(map(_candidates_in, before)) if after else set()
    new_lines = []
    for line in filter(str.strip, after):
        if (phrases := _candidates_in(line)) not in known:
            known.add(phrases)
            new_lines.append(line)
    if not new_lines:
        return []

    new_lines.sort(key=_likelihood, reverse=True)
    shown = [gate.mask(line) for line in new_lines[:max_lines]]
    advice = [f"{event}, and then logged:"]
    advice += [f"  {_excerpt(line)}" for line in shown]
    earlier = "\n".join(before)
    if unique := [phrase for phrase in _candidates_in(shown[0]) if phrase not in earlier]:
        pattern = max(unique, key=_weight)
        advice.append("If the first line is the rejection, put this under `checks` in x-straybit:")
        advice.append(f"  {check}: {json.dumps(pattern)}")
    return advice


def reports_damage(line: str) -> bool:
    """Return whether a log line says that a check such as a checksum failed, or reports damage."""
    plain = remove_colours(line)
    is_complaint = SERVICE_LOGS.detect(plain) is not None
    return names_a_check(_without_codes(line)) or (is_complaint and mentions_damage(plain))


def _likelihood(line: str) -> tuple[bool, bool, bool]:
    is_complaint = SERVICE_LOGS.detect(line) is not None
    return names_a_check(_without_codes(line)), reports_damage(line), is_complaint


def _candidates_in(line: str) -> tuple[str, ...]:
    """Return the parts of a log line that could serve as a regex to recognise such lines.

    Those are its phrases, and error names like `BadDigest`.
    """
    plain = _without_codes(line)
    words = re.findall(r"\w+", plain) if names_a_check(plain) else []
    return (*phrases_in(line), *filter(names_a_check, words))


def _without_codes(line: str) -> str:
    """Replace the colour codes and JSON escapes in a log line with `|`, which ends a phrase."""
    return _JSON_ESCAPE.sub("|", _COLOUR.sub("|", line))


def _excerpt(line: str) -> str:
    """Shorten a log line around its most telling phrase, which in a JSON log comes late."""
    plain = remove_colours(line).strip()
    phrase = max(_candidates_in(line), key=_weight, default="")
    position = plain.find(phrase)
    if position + len(phrase) <= MAX_LINE_LENGTH:
        return whole_words(plain, 0, MAX_LINE_LENGTH)
    start = max(0, position - MAX_LINE_LENGTH // 3)
    return whole_words(plain, start, start + MAX_LINE_LENGTH)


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
    """Return the runs of plain words in a log line, as candidates for a regex that matches it.

    If it has no such run, return its single words.
    """
    plain = _without_codes(line)
    return tuple(_PHRASE.findall(plain) or re.findall(r"\b[A-Za-z_]+\b", plain))
