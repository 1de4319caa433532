"""Read the files that a container has written outside its mounts, and give them to another.

The engine's API can add files to a container, but delete none. So a file that the original has
removed from its image is back in the copy.
"""

from __future__ import annotations

import hashlib
import io
import tarfile
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path, PurePosixPath
from tempfile import TemporaryFile
from typing import IO

from docker import APIClient
from requests import Response
from urllib3.exceptions import HTTPError

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.disks.layer import read_layer
from straybit.targets.compose.disks.volumes import mounts_of, point_around
from straybit_faults.disk import traces
from straybit_faults.disk.copy_protocol import Traces

MAX_REQUESTS = 60
"""With more places than these, one export of the whole container is quicker."""
_ENGINES_FILES = ("/sbin/docker-init", "/usr/sbin/docker-init", "/dev", "/proc", "/sys")

_Member = tuple[tarfile.TarInfo, IO[bytes] | None]


class LayerTooLargeError(Exception):
    """A layer holds more than it may."""


class LayerCopy:
    """The layer of one container, in the archive `file`. That is whole once it has rested."""

    def __init__(
        self, engine: Engine, container: ContainerDetails, file: Path, *, max_bytes: int
    ) -> None:
        self._engine = engine
        self._container = container
        self._file = file
        self._max_bytes = max_bytes
        self._points = [*mounts_of(container), *_ENGINES_FILES]
        self._digests: dict[str, str] | None = None
        self.size = 0

    def update(self) -> str | None:
        """Read it again. Return a path that has changed since the last time, or None."""
        before, self._digests = self._digests, None
        try:
            self._write_archive()
        except (EngineError, tarfile.TarError, HTTPError) as error:
            return f"a file ({error})"  # it has changed while the engine was reading it
        self._digests = now = dict(self._digest_archive())
        if before is None:
            return min(now, default="/")
        return min((path for path, _ in before.items() ^ now.items()), default=None)

    def _write_archive(self) -> None:
        self.size = 0
        layer = read_layer(self._engine, self._container.id, skip=())
        paths = {one for one in (*layer.files, *layer.added) if not point_around(one, self._points)}
        with tarfile.open(self._file, "w") as archive:
            for member, content in self._members(paths, layer.added):
                self.size += member.size
                if self.size > self._max_bytes:
                    raise LayerTooLargeError
                archive.addfile(member, content)

    def _members(self, paths: Collection[str], added: Collection[str]) -> Iterator[_Member]:
        """The archive of a folder would also have what is mounted below it."""
        around_mounts = {str(one) for point in self._points for one in PurePosixPath(point).parents}
        whole = set(added) - around_mounts
        roots = [path for path in sorted(paths) if str(PurePosixPath(path).parent) not in whole]
        if len(roots) > MAX_REQUESTS:
            yield from (one for one in self._read("export", "/") if f"/{one[0].name}" in paths)
            return
        for root in roots:
            for member in self._read("archive", root):
                yield member
                if root not in whole:
                    break

    def _read(self, kind: str, path: str) -> Iterator[_Member]:
        """Yield members with their whole paths. The SDK could not end a download early."""
        parent = PurePosixPath(path).parent.relative_to("/")
        with self._download(kind, path) as stream, tarfile.open(fileobj=stream, mode="r|") as tar:
            for member in tar:
                content = tar.extractfile(member) if member.isfile() else None
                member.name = str(parent / member.name)
                if member.islnk():
                    member.linkname = str(parent / member.linkname)
                member.pax_headers = _without_paths(member.pax_headers)
                yield member, content

    @contextmanager
    def _download(self, kind: str, path: str) -> Iterator[IO[bytes]]:
        def request(api: APIClient) -> Response:
            url = f"{api.base_url}/v{api.api_version}/containers/{self._container.id}/{kind}"
            headers = {"Accept-Encoding": "identity"}
            response = api.get(
                url, params={"path": path}, headers=headers, stream=True, timeout=api.timeout
            )
            if not response.ok:
                response.close()
                response.raise_for_status()
            return response

        with self._engine.ask(request, f"{path} cannot be read") as response:
            yield response.raw  # type: ignore[misc]

    def _stored(self) -> Iterator[_Member]:
        with tarfile.open(self._file) as archive:
            for member in archive:
                yield member, archive.extractfile(member) if member.isfile() else None

    def _digest_archive(self) -> Iterator[tuple[str, str]]:
        for member, content in self._stored():
            yield f"/{member.name}", _digest(content) if content else member.linkname

    def count_files_below(self, points: Collection[str]) -> Counter[str]:
        """Count its files at each of these mount points. Empty ones are left out."""
        paths = [f"/{member.name}" for member, _ in self._stored() if member.size]
        return Counter(filter(None, (point_around(path, points) for path in paths)))

    def find_traces(self, subnets: Collection[str]) -> Traces:
        """Return those among its files."""
        pid_files, address_files = [], []
        for member, file in self._stored():
            path = f"/{member.name}"
            if file and traces.may_have_traces(path, member.size):
                content = file.read()
                if traces.is_pid_file(path, content):
                    pid_files.append(path)
                elif traces.is_address_file(path, content, subnets):
                    address_files.append(path)
        return Traces(pid_files=tuple(pid_files), address_files=tuple(address_files))

    def give_to(
        self,
        id: str,
        *,
        omitted: Collection[str],
        address_files: Collection[str],
        subnets: Mapping[str, str],
    ) -> None:
        """Add the files to a container, apart from those at or below an `omitted` path."""
        with TemporaryFile() as packed:
            with tarfile.open(fileobj=packed, mode="w") as archive:
                for member, stored in self._stored():
                    path, content = f"/{member.name}", stored
                    if content and path in address_files:
                        moved = traces.move_addresses_in_file(content.read(), subnets)
                        member.size, content = len(moved), io.BytesIO(moved)
                    if not point_around(path, omitted):
                        archive.addfile(member, content)
                is_empty = not archive.getnames()
            if not is_empty:
                packed.seek(0)
                failure = f"the files of {self._container.name} cannot be copied"
                self._engine.ask(partial(_upload, id, packed), failure)


def _digest(content: IO[bytes]) -> str:
    header = content.read(traces.HEADER_BYTES)
    if traces.is_process_memory(header):
        return ""
    return header.hex() + hashlib.file_digest(content, "sha1").hexdigest()  # type: ignore[arg-type]


def _without_paths(headers: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in headers.items() if key not in ("path", "linkpath")}


def _upload(id: str, archive: IO[bytes], api: APIClient) -> None:
    api.put_archive(id, "/", archive)
