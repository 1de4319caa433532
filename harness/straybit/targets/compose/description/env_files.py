"""Ask compose for the values in env files such as `.env`."""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path
from tempfile import TemporaryFile

from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.quoting.dollars import escape_dollars
from straybit.targets.compose.description.links import settings_of


def read_env_file(path: Path) -> list[tuple[str, str]]:
    """Return the (name, value) pairs in an env file, or none if compose cannot read it."""
    return read_env_files([path])


def read_env_files(paths: Sequence[Path]) -> list[tuple[str, str]]:
    """Return the (name, value) pairs in several env files, or an empty list on an error.

    A later file may use the variables of the earlier ones.
    """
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
    """Ask compose to parse env files, and return their variables.

    `versions` has their paths, with their modification times for the cache. Each file goes to a
    dummy service of its own, whose environment then has the values.
    """
    paths = [path for path, _ in versions]
    services = {
        f"file-{number}": {"image": "none", "env_file": escape_dollars(path)}
        for number, path in enumerate(paths)
    }
    options = ["--project-name=straybit", "--file=-", *(f"--env-file={path}" for path in paths)]
    with TemporaryFile() as file:
        file.write(json.dumps({"services": services}).encode())
        file.seek(0)
        model = json.loads(ask_docker(["compose", *options, "config", "--format=json"], stdin=file))
    settings = [settings_of(model["services"][name]) for name in services]
    return [(name, value) for one in settings for name, value in one.items() if name]
