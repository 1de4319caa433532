"""Escape arbitrary text for Markdown."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from straybit.quoting.gate import mask, quote

_SPECIAL = re.compile(r"[\\`*\[<&|~]|(?<!\w)_|_(?!\w)")
"""Characters with a meaning inside a line of Markdown. An underscore inside a word has none."""


def plain(text: str) -> str:
    """Return text as one line, escaped so that it creates no tags, links, styles or table cells."""
    single_line = " ".join(mask(text).split())
    return _SPECIAL.sub(r"\\\g<0>", quote(single_line))


def code(text: str) -> str:
    """Return text formatted as code. Text that backticks cannot hold gets a `<code>` tag."""
    if set(text) & set("`\\|\n"):
        return f"<code>{plain(text)}</code>"
    return f"`{quote(text)}`"


def table(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """Yield an empty line and the lines of a table of plain text."""
    yield ""
    yield f"| {' | '.join(map(plain, columns))} |"
    yield "|" + " --- |" * len(columns)
    for row in rows:
        yield f"| {' | '.join(map(plain, row))} |"
