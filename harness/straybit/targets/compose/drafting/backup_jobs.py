"""Guess which services of a compose file take backups. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit.targets.compose.description.links import Model

_SIGN_OF_BACKUP = re.compile(
    r"back-?up|(?<![a-z])(pg|mysql|mongo|my)?dump|backrest|barman|restic|borg|\bwal-?g\b"
    r"|snapshot save|bgsave|--rdb",
    re.IGNORECASE,
)


def find_backup_jobs(model: Model) -> list[str]:
    """Return the services whose name, image, command or mounts suggest a backup."""
    return sorted(
        name
        for name, service in model["services"].items()
        if any(map(suggests_backup, [name, *_texts_of(service)]))
    )


def suggests_backup(text: str) -> bool:
    """Return whether a name, a command or a path has a word that is usual for backups."""
    return bool(_SIGN_OF_BACKUP.search(text))


def _texts_of(service: Model) -> Iterator[str]:
    yield service.get("image") or ""
    for key in ("entrypoint", "command"):
        words = service.get(key) or ""
        yield words if isinstance(words, str) else " ".join(words)
    for mount in service.get("volumes") or ():
        yield mount.get("target", "")
        # The folders above the project say nothing about one service.
        yield mount.get("source", "").rpartition("/")[2]
