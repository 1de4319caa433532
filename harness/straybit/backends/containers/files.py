"""Read the files of a container. That needs no program in it, and works after its exit."""

from __future__ import annotations

import base64
import json
import shutil
import tarfile
from collections import deque
from collections.abc import Callable, Hashable, Iterable
from functools import cache, partial
from io import BytesIO
from pathlib import Path, PurePosixPath
from posixpath import join, normpath
from tempfile import TemporaryFile
from typing import Any

from docker import APIClient

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError

MAX_FILE_BYTES = 256 * 1024 * 1024
TOO_LARGE = f"it has more than {MAX_FILE_BYTES >> 20} MB"
MAX_LINKS = 8
"""Number of symbolic links that are followed to a file in a container."""
_FOLDER_BIT = 1 << 31
"""In the mode of a file, as Go and so the engine report it."""


class CopyError(OSError):
    """The engine has failed. The file may have shrunk or vanished meanwhile."""


def read_file(engine: Engine, container: ContainerDetails, path: str) -> tuple[str, bytearray]:
    """Return the real path of a file, and its content; nothing if it is missing. Raises OSError."""
    path = str(PurePosixPath(container.config.working_dir or "/", path))
    try:
        for _ in range(MAX_LINKS):
            archive = engine.ask(partial(_download, container.id, path), "it cannot be copied")
            if len(archive) > MAX_FILE_BYTES:
                raise OSError(TOO_LARGE)
            member = _first_member(archive)
            if member.isfile():
                del archive[member.offset_data + member.size :]
                del archive[: member.offset_data]
                return path, archive
            if not member.issym():
                break
            path = str(PurePosixPath(path).parent / member.linkname)
    except (EngineError, tarfile.TarError) as error:
        if isinstance(error, EngineError) and error.reason == "not found":
            return path, bytearray()
        raise CopyError(str(error)) from None
    raise OSError("it is not a file")


def download_file(engine: Engine, container_id: str, path: str, target: Path) -> None:
    """Copy a regular file of any size to this machine. If it is missing, so is the `target`.

    Raises OSError.
    """

    def download(api: APIClient) -> None:
        archive.seek(0)
        archive.writelines(api.get_archive(container_id, path)[0])

    target.unlink(missing_ok=True)
    try:
        with TemporaryFile() as archive:
            engine.ask(download, "it cannot be copied")
            archive.seek(0)
            with tarfile.open(fileobj=archive) as members, target.open("wb") as copy:
                member = members.next()
                if not (member and member.isfile() and (content := members.extractfile(member))):
                    raise OSError("it is not a file")
                shutil.copyfileobj(content, copy)
    except (EngineError, tarfile.TarError) as error:
        if not (isinstance(error, EngineError) and error.reason == "not found"):
            raise CopyError(str(error)) from None


def describe_version(engine: Engine, container_id: str, path: str) -> Hashable:
    """Return a value that changes with each write to a file. Raises EngineError."""
    status = _read_status(engine, container_id, path)
    return status.get("size"), status.get("mtime")


def is_folder(engine: Engine, container_id: str, path: str) -> bool:
    """Return whether a container has a folder at this path. Raises EngineError."""
    return bool(_read_status(engine, container_id, path).get("mode", 0) & _FOLDER_BIT)


def can_copy_files(engine: Engine, container_id: str) -> bool:
    """Return whether the engine hands out the archive of a path of a container.

    Raises EngineError, also if the container is gone.
    """
    if is_folder(engine, container_id, "/"):
        return True
    engine.inspect(container_id, "its files cannot be read")
    return False


def follow_links(engine: Engine, container_id: str, paths: Iterable[str]) -> dict[str, str]:
    """Return where each path of a container leads, as /lib/x to /usr/lib/x. Raises EngineError."""

    @cache
    def read_link(path: str) -> str | None:
        return _read_status(engine, container_id, path).get("linkTarget")

    return {path: resolve_path(path, read_link) for path in paths}


def resolve_path(path: str, read_link: Callable[[str], str | None]) -> str:
    """Return an absolute path without links. `read_link` returns the target of a link."""
    resolved, names = "/", deque(path.split("/"))
    links_left = MAX_LINKS
    while names:
        entry = normpath(join(resolved, names.popleft()))
        if entry != resolved and links_left and (target := read_link(entry)):
            links_left -= 1
            names.extendleft(reversed(target.split("/")))
            resolved = "/" if target.startswith("/") else resolved
        else:
            resolved = entry
    return resolved


def _read_status(engine: Engine, container_id: str, path: str) -> dict[str, Any]:
    """Return nothing if the path is missing, or the engine refuses."""

    def ask(api: APIClient) -> str:
        url = f"{api.base_url}/v{api.api_version}/containers/{container_id}/archive"
        response = api.head(url, params={"path": path}, timeout=api.timeout)
        return response.headers.get("X-Docker-Container-Path-Stat", "")

    status = engine.ask(ask, f"{path} cannot be read")
    return json.loads(base64.b64decode(status)) if status else {}


def _download(container: str, path: str, api: APIClient) -> bytearray:
    """Return the archive of a file, or its start if it is too large."""
    chunks, _ = api.get_archive(container, path)
    archive = bytearray()
    for chunk in chunks:
        archive += chunk
        if len(archive) > MAX_FILE_BYTES:
            break
    return archive


def _first_member(archive: bytearray) -> tarfile.TarInfo:
    with tarfile.open(fileobj=BytesIO(archive[: tarfile.RECORDSIZE]), mode="r|") as members:
        member = members.next()
    if member is None:
        raise tarfile.ReadError("the engine has sent an empty archive")
    return member
