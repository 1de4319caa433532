"""The archives in which the engine hands out the files of a container.

Some engines, such as Debian's 28.5.2, refuse to copy any file from or to a container if the path
of one of its mounts leads through an absolute link, as /var/run and /etc/localtime do.
They still export the whole container. A copy then has such mounts at their real paths.
"""

from __future__ import annotations

import tarfile
from collections.abc import Collection, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from posixpath import dirname, join
from typing import IO

from docker import APIClient
from requests import Response

from straybit.backends.containers.engine import Engine
from straybit.backends.containers.files import can_copy_files, follow_links, resolve_path

Member = tuple[tarfile.TarInfo, IO[bytes] | None]
"""An entry with its path from the root, and the content of a file."""


class ContainerArchives:
    """Reads the files of one container as tar archives, through the Docker API.

    Methods raise EngineError, and the errors of reading a tar stream.
    """

    def __init__(self, engine: Engine, id: str) -> None:
        self._engine = engine
        self._id = id
        self.must_export = not can_copy_files(engine, id)
        """Whether the engine refuses the archive of any path."""

    def find_real_paths(self, paths: Collection[str]) -> dict[str, str]:
        """Resolve the symbolic links in paths of a container, and return each real path."""
        if not self.must_export:
            return follow_links(self._engine, self._id, paths)
        links = {f"/{one.name}": one.linkname for one, _ in self.export() if one.issym()}
        return {path: resolve_path(path, links.get) for path in paths}

    def export(self) -> Generator[Member]:
        """Yield the tar entries of a container's whole file system, except its mounted files."""
        return self._read("export", "/")

    def read(self, path: str) -> Generator[Member]:
        """Yield the tar entry of a path in a container, and those of all files below it."""
        if not self.must_export:
            yield from self._read("archive", path)
            return
        with closing(self.export()) as members:
            yield from (one for one in members if f"/{one[0].name}/".startswith(f"{path}/"))

    def _read(self, kind: str, path: str) -> Generator[Member]:
        """Download a container's files as a tar stream, and yield its entries with full paths.

        This does not use the Docker SDK, which could not end a download early.
        """
        parent = dirname(path).removeprefix("/")
        with self._download(kind, path) as stream, tarfile.open(fileobj=stream, mode="r|") as tar:
            for member in tar:
                content = tar.extractfile(member) if member.isfile() else None
                member.name = join(parent, member.name)
                if member.islnk():
                    member.linkname = join(parent, member.linkname)
                member.pax_headers = _without_paths(member.pax_headers)
                yield member, content

    @contextmanager
    def _download(self, kind: str, path: str) -> Iterator[IO[bytes]]:
        def request(api: APIClient) -> Response:
            url = f"{api.base_url}/v{api.api_version}/containers/{self._id}/{kind}"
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


def _without_paths(headers: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in headers.items() if key not in ("path", "linkpath")}
