"""Copy a file out of a container. That needs no program in it, and works after its exit."""

from __future__ import annotations

import tarfile
from functools import partial
from io import BytesIO
from pathlib import PurePosixPath

from docker import APIClient

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError

MAX_FILE_BYTES = 256 * 1024 * 1024
TOO_LARGE = f"it has more than {MAX_FILE_BYTES >> 20} MB"
MAX_LINKS = 8
"""Number of symbolic links that are followed to a file in a container."""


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
