"""Read `.env` files, only to learn their secrets. Compose itself decides what they mean."""

from __future__ import annotations

import re
from pathlib import Path

_ASSIGNMENT = re.compile(
    r"""^[ \t]*(?:export[ \t]+)?(?P<name>[\w.-]+)[ \t]*[=:][ \t]*
    (?: "(?P<double>(?:\\.|[^"\\])*)" | '(?P<single>[^']*)' | (?P<bare>.*) )""",
    re.MULTILINE | re.VERBOSE,
)
_COMMENT = re.compile(r"\s+#.*")


def read_env_file(path: Path) -> list[tuple[str, str]]:
    """Return the names and values in a file; none if it cannot be read."""
    try:
        text = path.read_text(encoding="utf-8-sig", errors="replace")
    except OSError:
        return []
    return [(match["name"], _value_of(match)) for match in _ASSIGNMENT.finditer(text)]


def _value_of(assignment: re.Match[str]) -> str:
    if assignment["double"] is not None:
        return re.sub(r'\\(["\\$])', r"\1", assignment["double"])
    if assignment["single"] is not None:
        return str(assignment["single"])
    return _COMMENT.sub("", assignment["bare"]).strip()
