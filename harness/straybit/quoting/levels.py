"""Read the level of a structured log line, in JSON or logfmt.

This module does no I/O.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

_LEVEL_KEYS = ("level", "levelname", "severity", "lvl", "log.level", "loglevel", "@l")
_LOGFMT_LEVEL = re.compile(r"(?:^|\s)(?:level|lvl|severity)=\"?(\w+)")
_ROUTINE = re.compile(r"trace|debug|dbg|verbose|info\w*|inf|notice|log|default", re.IGNORECASE)
_PROBLEM = re.compile(r"warn\w*|wrn|err\w*|crit\w*|fatal|panic|severe|alert|emerg\w*", re.I)

PINO_WARNING = 40
"""The lowest numeric level of a problem in pino and bunyan. Their routine lines have 30."""


def reports_problem(line: str, words: re.Pattern[str]) -> bool | None:
    """Return whether a structured line reports a problem; None for any other line.

    Without a level, `words` are searched in the members that have a value,
    so `"error": null` is no problem.
    """
    record = _parse_json(line)
    if record is None:
        level = _LOGFMT_LEVEL.search(line)
        return None if level is None else _is_problem(level[1])
    for key in _LEVEL_KEYS:
        if (is_problem := _is_problem(record.get(key))) is not None:
            return is_problem
    return any(map(words.search, _texts_with_values(record)))


def _parse_json(line: str) -> dict[str, object] | None:
    if not line.lstrip().startswith("{"):
        return None
    try:
        record = json.loads(line)
    except (ValueError, RecursionError):
        return None
    return {key.lower(): value for key, value in record.items()}


def _is_problem(level: object) -> bool | None:
    if isinstance(level, int) and level >= 10:
        return level >= PINO_WARNING
    if isinstance(level, str) and _PROBLEM.fullmatch(level):
        return True
    if isinstance(level, str) and _ROUTINE.fullmatch(level):
        return False
    return None


def _texts_with_values(record: dict[str, object]) -> Iterator[str]:
    for key, value in record.items():
        if value:
            yield f"{key} {value}"
