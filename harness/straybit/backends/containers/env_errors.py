"""Put compose's errors about an env file in our own words. Compose quotes the wrong line."""

from __future__ import annotations

import os
import re
from pathlib import Path

_ERROR = re.compile(r"failed to (?:read|load) (?P<path>/[^:\n]+): (?P<reason>.*)", re.DOTALL)
_LINE = re.compile(r"line (\d+): ")
_NOT_UTF_8 = re.compile(r'(?:line \d+: )?unexpected character "(?:\ufffd|\\x00)"')
_CAUSES = (
    (
        r"unterminated quoted value (?P<text>.*)",
        "has a quote that is never closed",
    ),
    (
        r"unexpected character|key cannot contain",
        "is not of the form NAME=value. Put a value of several lines in quotes",
    ),
    (
        r'invalid template: "(?P<text>[^"\\]*)',
        "has a dollar sign and a brace that begin no variable. Put the value in single quotes",
    ),
    (
        r"required variable (?P<text>\w+)",
        "requires a variable that has no value",
    ),
)
"""Compose's reasons, each with our words. The group `text` is in the wrong line."""


def explain_env_error(output: str) -> str:
    """Return the file, the line and the cause if compose has refused an env file, or else ""."""
    error = _ERROR.search(output)
    if error is None or not os.path.isfile(error["path"]):  # noqa: PTH113 - it ignores names that are too long
        return ""
    path, reason = Path(error["path"]), error["reason"]
    name = os.path.relpath(path)
    if _NOT_UTF_8.match(reason):
        return f"{name} is not UTF-8 text. Save it as UTF-8"
    line = _LINE.match(reason)
    number = int(line[1]) if line else 0
    for pattern, cause in _CAUSES:
        if match := re.match(rf"(?:{_LINE.pattern})?(?:{pattern})", reason, re.IGNORECASE):
            if text := match.groupdict().get("text"):  # compose has no line, or the last one
                number = _find_line(path, text.strip())
            return f"line {number} of {name} {cause}" if number else f"{name} {cause}"
    if not os.access(path, os.R_OK):
        return f"{name} cannot be opened: permission denied"
    return f"compose cannot read {name}. `docker compose config` says why"


def _find_line(path: Path, text: str) -> int:
    """Return the number of the last line that has a text, or 0."""
    before, found, _ = path.read_text("utf-8", errors="replace").rpartition(text)
    return before.count("\n") + 1 if found else 0
