"""Find compose files as compose does, without reading their settings."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from straybit.targets.compose.description.env_files import read_env_file

DEFAULT_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")

_FILE_NAME = re.compile(r"[\w./-]+\.ya?ml\b")
_COMMENT = re.compile(r"(^|\s)#.*", re.MULTILINE)
_REFERENCE = re.compile(r"\b(include|extends)[\"']?\s*:")


def _compose_setting(name: str) -> str:
    """Return a variable such as COMPOSE_FILE, from the environment or else from `.env`."""
    return os.environ.get(name) or dict(read_env_file(Path(".env"))).get(name, "")


def main_file(files: Sequence[str]) -> Path | None:
    """Return the first file that compose reads if it is given `files`, which may be empty."""
    separator = _compose_setting("COMPOSE_PATH_SEPARATOR") or os.pathsep
    first = files[0] if files else _compose_setting("COMPOSE_FILE").split(separator)[0]
    if first:
        return Path(first).resolve()
    for folder in (Path.cwd(), *Path.cwd().parents):
        for name in DEFAULT_NAMES:
            if (folder / name).is_file():
                return (folder / name).resolve()
    return None


def default_override(main: Path) -> Path | None:
    """Return the file that `docker compose up` reads after `main`, unless files are named."""
    if main.name not in DEFAULT_NAMES:
        return None
    names = (name.replace(".", ".override.") for name in DEFAULT_NAMES)
    return next(filter(Path.is_file, map(main.with_name, names)), None)


def find_dropped_key(key: str, files: Sequence[Path]) -> Iterator[str]:
    """Describe each place where `docker compose config` drops the top-level extension `key`.

    It does so in included files, and where the key is indented under another one.
    """
    anywhere = re.compile(rf"^[ \t]*{re.escape(key)}\s*:", re.MULTILINE)
    indented = re.compile(rf"^[ \t]+{re.escape(key)}\s*:", re.MULTILINE)
    pending = list(files)
    for path in pending:
        text = _read_without_comments(path)
        if path not in files and anywhere.search(text):
            yield f"in the included file {path.name}"
        elif indented.search(text):
            yield f"under another key in {path.name}"
        for name in _FILE_NAME.findall(text) if _REFERENCE.search(text) else ():
            other = (path.parent / name).resolve()
            if other not in pending and other.is_file():
                pending.append(other)


def has_top_level_key(key: str, path: Path) -> bool:
    """Return whether a line of a file begins with this key."""
    pattern = re.compile(rf"^[\"']?{re.escape(key)}[\"']?\s*:", re.MULTILINE)
    return path.is_file() and bool(pattern.search(_read_without_comments(path)))


def _read_without_comments(path: Path) -> str:
    with suppress(OSError):
        return _COMMENT.sub("", path.read_text(encoding="utf-8-sig", errors="replace"))
    return ""
