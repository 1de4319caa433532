"""Env files such as `.env`. Compose parses them, and none of its errors may quote them."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path
from tempfile import TemporaryFile

from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.compose.description.links import settings_of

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


def read_env_file(path: Path) -> list[tuple[str, str]]:
    """Return the (name, value) pairs in a file, or an empty list if compose cannot read it."""
    return read_env_files([path])


def read_env_files(paths: Sequence[Path]) -> list[tuple[str, str]]:
    """Like `read_env_file`, for files of which a later one may use the variables of the earlier."""
    existing = [path.absolute() for path in paths if os.path.exists(path) and not path.is_dir()]  # noqa: PTH110 - it ignores files that this user may not see
    if not existing:
        return []
    versions = tuple((str(path), path.stat().st_mtime_ns) for path in existing)
    try:
        return list(_ask_for_values(versions))
    except EngineError:
        return []


@lru_cache(maxsize=64)
def _ask_for_values(versions: Sequence[tuple[str, int]]) -> Sequence[tuple[str, str]]:
    """Give each file to a service of its own, whose environment then has the values."""
    paths = [path for path, _ in versions]
    services = {
        f"file-{number}": {"image": "none", "env_file": path.replace("$", "$$")}
        for number, path in enumerate(paths)
    }
    options = ["--project-name=straybit", "--file=-", *(f"--env-file={path}" for path in paths)]
    with TemporaryFile() as file:
        file.write(json.dumps({"services": services}).encode())
        file.seek(0)
        model = json.loads(ask_docker(["compose", *options, "config", "--format=json"], stdin=file))
    settings = [settings_of(model["services"][name]) for name in services]
    return [(name, value) for one in settings for name, value in one.items() if name]


def explain_env_error(output: str) -> str:
    """Return the file, the line and the cause if compose has refused an env file, or else ""."""
    error = _ERROR.search(output)
    if error is None or not os.path.isfile(error["path"]):  # noqa: PTH113 - as above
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
