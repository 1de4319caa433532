"""Search the files that a container has written outside its volumes."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import PurePosixPath

from docker import APIClient

from straybit.backends.containers.engine import Engine, EngineError

MAX_FILES = 200
MAX_LISTINGS_AT_ONCE = 4
"""How many layers are listed at a time.

To list a layer, the engine walks through all files of its image.
"""
_ADDED = 1
_DELETED = 2


@dataclass(frozen=True)
class Layer:
    """The changes in a container's writable layer: the files written, added and deleted.

    `old_folders` are the folders from the container's image that contain a change. Their owner may
    have changed, too.
    """

    files: Sequence[str]
    added: Collection[str]
    deleted: Collection[str]
    old_folders: Collection[str] = ()


def read_layer(engine: Engine, container_id: str, *, skip: Collection[str]) -> Layer:
    """Return the files that a container has changed outside its mounts, as `docker diff` does.

    `skip` has the mount points. An empty folder counts as a file. Raises EngineError.
    """
    changes = engine.ask(lambda api: api.diff(container_id), "its files cannot be listed") or ()
    paths = {change["Path"] for change in changes if change["Kind"] != _DELETED}
    folders = {str(PurePosixPath(path).parent) for path in paths}
    added = {change["Path"] for change in changes if change["Kind"] == _ADDED}
    deleted = {change["Path"] for change in changes if change["Kind"] == _DELETED}
    old_folders = paths.intersection(folders) - added
    return Layer(sorted(paths.difference(skip, folders)), added, deleted, old_folders)


def find_in_layer(
    engine: Engine, container_id: str, pattern: str, *, skip: Collection[str], ignored: str = ""
) -> str:
    """Return a file in a container's writable layer whose name or bytes match a pattern, or "".

    `skip` has the mount points. Any folder called `ignored` is skipped, too.
    """
    files = read_layer(engine, container_id, skip=skip).files
    leaves = [path for path in files if ignored not in PurePosixPath(path).parts]
    for path in filter(re.compile(pattern).search, leaves):
        return str(path)
    for path in leaves[:MAX_FILES]:
        with suppress(EngineError):  # a socket has no archive
            if engine.ask(partial(_contains, container_id, path, pattern), "it cannot be read"):
                return str(path)
    return ""


def _contains(container_id: str, path: str, pattern: str, api: APIClient) -> bool:
    """Return whether a file in a container contains a match of a pattern.

    The whole archive is read, because the engine locks the container until then.
    """
    chunks, _ = api.get_archive(container_id, path)
    return sum(bool(re.search(pattern.encode(), chunk)) for chunk in chunks) > 0
