"""Parse `.env` files to find secrets to redact. Compose parses the files separately."""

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
    """Return the (name, value) pairs in a file, or an empty list if the file is unreadable."""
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
