"""Make a line of a log fit for quoting. This module does no I/O."""

from __future__ import annotations

import re

MAX_WORD_LENGTH = 60
"""How far an excerpt grows at each end. Compact JSON may have no space at all."""

_COLOUR = re.compile(r"\x1b\[[\d;]*m")
_LINE_BREAK = re.compile("[\n\v\f\r\x1c-\x1e\x85\u2028\u2029]")


def one_line(text: str) -> str:
    """Escape the line breaks in a sentence. A name or an error inside it may have some."""
    return _LINE_BREAK.sub(lambda match: match[0].encode("unicode_escape").decode(), text)


def remove_colours(text: str) -> str:
    """Return a text without a terminal's escape sequences for colours."""
    return _COLOUR.sub("", text)


def whole_words(text: str, start: int, end: int) -> str:
    """Return `text[start:end]`, widened to whole words, with `...` where text is left out."""
    before = text[:start].rpartition(" ")[2]
    after = text[end:].partition(" ")[0]
    if len(before) <= MAX_WORD_LENGTH:
        start -= len(before)
    if len(after) <= MAX_WORD_LENGTH:
        end += len(after)
    return f"{'... ' if start else ''}{text[start:end]}{' ...' if end < len(text) else ''}"
