"""Command lines that straybit printed, split into words without a shell."""

from __future__ import annotations

import re
import shlex

_QUOTED = re.compile(
    r"""
      \$'(?P<escaped>(?:\\.|[^'\\])*)'  # $'...', which shlex does not support
    | '[^']*' | "(?:\\.|[^"\\])*" | \\.  # other quotes, inside which $' has no meaning
    """,
    re.VERBOSE | re.DOTALL,
)


def split_command(command_line: str) -> list[str]:
    """Return the words of a command line. Nothing is expanded. Raises ValueError."""
    return shlex.split(_QUOTED.sub(_as_plain_quotes, command_line))


def _as_plain_quotes(match: re.Match[str]) -> str:
    if match["escaped"] is None:
        return match[0]
    # The codec reads bytes as Latin-1, so other characters become escapes first.
    word = match["escaped"].encode("latin-1", "backslashreplace").decode("unicode_escape")
    return shlex.quote(word)
