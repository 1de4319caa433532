"""Escape arbitrary text for Markdown."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from straybit.quoting.gate import mask, quote, quote_lines

_SPECIAL = re.compile(r"[\\`*\[<&|~]|(?<!\w)_|_(?!\w)|^[#>]")
"""Characters with a meaning in a line of Markdown. An underscore inside a word has none."""


def plain(text: str) -> str:
    """Return text as one line, escaped so that it creates no tags, links, styles or table cells."""
    single_line = " ".join(mask(text).split())
    return _SPECIAL.sub(r"\\\g<0>", quote(single_line))


def code(text: str) -> str:
    """Return text formatted as code. Text that backticks cannot hold gets a `<code>` tag."""
    if set(text) & set("`\\|\n"):
        return f"<code>{plain(text)}</code>"
    return f"`{quote(text)}`"


def python_block(source: str) -> str:
    """Like `code_block`, for Python."""
    return code_block(source, "python")


def code_block(source: str, language: str = "") -> str:
    """Return a block of code, in a fence that is longer than any backticks inside it."""
    text = quote_lines(source.rstrip())
    longest = max(map(len, re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}{language}\n{text}\n{fence}"


def table(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """Yield an empty line and the lines of a table of plain text."""
    yield ""
    yield f"| {' | '.join(map(plain, columns))} |"
    yield "|" + " --- |" * len(columns)
    for row in rows:
        yield f"| {' | '.join(map(plain, row))} |"
