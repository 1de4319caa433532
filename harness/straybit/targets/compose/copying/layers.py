"""Read the files that a container has written outside its mounts, and give them to another.

The engine's API can add files to a container, but delete none. So a file that the original has
removed from its image is back in the copy.

A file that has only been appended to gets a quick reading of its own, as `moment` describes.
That notes its length and its digest. The next full reading cuts it there, and checks the digest.
"""

from __future__ import annotations

import hashlib
import heapq
import io
import itertools
import re
import tarfile
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import closing, suppress
from functools import partial
from pathlib import Path, PurePosixPath
from posixpath import dirname, split
from typing import IO, NamedTuple

from urllib3.exceptions import HTTPError

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.layer import Layer, read_layer
from straybit.targets.compose.copying.archives import ContainerArchives, Member
from straybit.targets.compose.copying.fitting import NoRoomError
from straybit.targets.compose.disks.data_folders import folder_pattern
from straybit.targets.compose.disks.volumes import mounts_of, point_around
from straybit_faults.disk import traces
from straybit_faults.disk.conventions import CACHE_TAG, Disposables
from straybit_faults.disk.copy_protocol import MAX_OMITTED_FILES, Change, PartSize, Traces
from straybit_faults.disk.files import CHUNK_BYTES

MAX_REQUESTS = 60
"""How many paths of a layer are read one by one. With more, one whole export is quicker."""
_ENGINES_FILES = ("/sbin/docker-init", "/usr/sbin/docker-init", "/dev", "/proc", "/sys")

_RACES = (EngineError, tarfile.TarError, HTTPError)
"""The errors of a file that changes while the engine is reading it."""


class _Version(NamedTuple):
    """The size of a file in a tar archive, and the digest of its content or of its link target."""

    size: int
    digest: str


class LayerCopy:
    """The files of one container's writable layer, saved in the tar archive `file`.

    The archive is consistent once the layer has been read again without a change. It lacks the
    `omitted` files, whose paths are relative to the root.

    Temporary files may keep changing, except those that match a pattern in `kept`, and the data of
    a known `store`, which may be in /tmp.
    """

    def __init__(
        self,
        engine: Engine,
        container: ContainerDetails,
        file: Path,
        *,
        max_bytes: int,
        omitted: Collection[str] = (),
        kept: tuple[str, ...] = (),
        store: KnownStore | None = None,
    ) -> None:
        self._engine = engine
        self._container = container
        self._file = file
        self._max_bytes = max_bytes
        self._omitted = omitted
        self._kept = kept
        self._data_folder = folder_pattern(store)
        self._disposables = Disposables(points=("",), kept=kept)
        self._archives = ContainerArchives(engine, container.id)
        real_points = self._archives.find_real_paths(mounts_of(container))
        self._points = [*real_points, *real_points.values(), *_ENGINES_FILES]
        self.moved_points = real_points if self._archives.must_export else {}
        """The paths at which a copy must have the mounts, so that it can take the files."""
        self._old_folders: dict[str, tarfile.TarInfo] = {}
        self._versions: dict[str, _Version] | None = None
        self._growing: set[str] = set()
        self._rewritten: set[str] = set()
        self._caches: list[str] = []
        self.size = 0

    def __getstate__(self) -> dict[str, object]:
        """Return the state with which the saved files of a container are pickled.

        It lacks the digests that detect changed files, since other processes only write the saved
        files into copies.
        """
        return {**vars(self), "_versions": None}

    def measure(self) -> PartSize:
        """Return the size and the largest files of a container's writable layer.

        This saves nothing. Raises EngineError.
        """
        sizes, linked = {}, set()
        with suppress(tarfile.TarError, HTTPError):  # `read_all` has a limit of its own
            for member, _ in self._members(self._list()):
                sizes[member.name] = member.size
                if member.islnk():
                    linked.add(member.linkname)
        names = (name for name, size in sizes.items() if size and name not in linked)
        largest = heapq.nlargest(MAX_OMITTED_FILES, names, key=sizes.__getitem__)
        return PartSize(size=sum(sizes.values()), largest={name: sizes[name] for name in largest})

    # -- readings ----------------------------------------------------------------------------------

    @property
    def growing(self) -> list[str]:
        """The files of a container that were only appended to while straybit copied them."""
        return sorted(self._growing)

    def read_growing(self, name: str, is_strict: bool) -> Change | None:
        """Reread a growing file, such as a log, while a container is copied; return any change.

        If the file has only been appended to, its new length is remembered for the next comparison.
        """
        if not (self._versions and self._must_rest(name, is_strict)):
            return None
        before = self._versions[name]
        with suppress(*_RACES):
            for member, content in self._archives.read(f"/{name}"):
                now, has_grown = _compare(member, content, before)
                if now == before:
                    return None
                if has_grown:
                    self._versions[name] = now
                    return Change(f"/{name}", is_settled=True)
        self._growing.discard(name)
        return Change(f"/{name}")

    def read_all(self, is_strict: bool = True, *, listed: Layer | None = None) -> Change | None:
        """Save a container's writable layer, and return a file that changed since the last save.

        Return None if none has changed. `listed` may give the layer's files, if they have just been
        listed. Raises NoRoomError.
        """
        try:
            self._write_archive(listed or self._list())
        except _RACES as error:
            return Change(f"a file ({error})")
        before, self._versions = self._versions, dict(self._compare_archive())
        self._growing &= self._versions.keys()
        self._find_disposables(self._versions)
        if before is None:
            return Change("/")
        changed = sorted({name for name, _ in before.items() ^ self._versions.items()})
        changes = (Change(f"/{name}") for name in changed if self._must_rest(name, is_strict))
        return next(changes, None)

    def _find_disposables(self, names: Collection[str]) -> None:
        self._caches = [folder for folder, name in map(split, names) if name == CACHE_TAG]
        data_folders: set[str] = set()
        if self._data_folder:
            matches = (re.match(self._data_folder, f"/{name}") for name in names)
            data_folders = {match[0] for match in matches if match and match[0]}
        self._disposables = Disposables(points=("",), kept=(*self._kept, *data_folders))

    def _must_rest(self, name: str, is_strict: bool) -> bool:
        version = (self._versions or {}).get(name)
        size = version.size if version else 0
        return is_strict or not self._disposables.includes(name, size=size, caches=self._caches)

    def _compare_archive(self) -> Iterator[tuple[str, _Version]]:
        """Yield the size and digest of each file in the saved archive of a container.

        Also record which files have only been appended to since the previous archive.
        """
        for member, content in self._stored():
            before = (self._versions or {}).get(member.name)
            now, has_grown = _compare(member, content, before)
            if has_grown and member.name not in self._rewritten:
                self._growing.add(member.name)
            elif before and now != before:
                self._growing.discard(member.name)
                if now.size >= before.size:  # a log that was rotated begins anew
                    self._rewritten.add(member.name)
            yield member.name, now

    def _write_archive(self, layer: Layer) -> None:
        self.size = 0
        with tarfile.open(self._file, "w") as archive:
            for member, content in self._members(layer):
                if member.name in self._omitted:
                    continue
                if self._versions and member.name in self._growing:
                    _resize(member, min(member.size, self._versions[member.name].size))
                self.size += member.size
                if self.size > self._max_bytes:
                    raise NoRoomError
                archive.addfile(member, content)

    # -- the engine --------------------------------------------------------------------------------

    def _list(self) -> Layer:
        return read_layer(self._engine, self._container.id, skip=())

    def _members(self, layer: Layer) -> Iterator[Member]:
        """Yield the tar entries of a container's writable layer, without any mounted files.

        The archive of a folder would also have what is mounted below it.
        """
        mounted = _as_prefixes(self._points)
        paths = {one for one in (*layer.files, *layer.added) if not f"{one}/".startswith(mounted)}
        around_mounts = {str(one) for point in self._points for one in PurePosixPath(point).parents}
        whole = set(layer.added) - around_mounts
        roots = [path for path in sorted(paths) if dirname(path) not in whole]
        old_folders = sorted(one for one in layer.old_folders if not f"{one}/".startswith(mounted))
        if len(roots) > MAX_REQUESTS or self._archives.must_export:
            paths.update(old_folders)
            yield from (one for one in self._archives.export() if f"/{one[0].name}" in paths)
            return
        yield from ((self._read_old_folder(path), None) for path in old_folders)
        for root in roots:
            try:
                for member in self._archives.read(root):
                    yield member
                    if root not in whole:
                        break
            except EngineError:  # it has just been removed
                if self._must_rest(root.removeprefix("/"), is_strict=False):
                    raise

    def _read_old_folder(self, path: str) -> tarfile.TarInfo:
        """Return the tar entry of a folder that a container has from its image.

        The entry has the folder's owner and mode. It is read only once, and then cached.
        """
        if path not in self._old_folders:
            with closing(self._archives.read(path)) as members:
                self._old_folders[path], _ = next(members)
        return self._old_folders[path]

    # -- the archive -------------------------------------------------------------------------------

    def _stored(self) -> Iterator[Member]:
        with tarfile.open(self._file) as archive:
            for member in archive:
                yield member, archive.extractfile(member) if member.isfile() else None

    def count_files_below(self, points: Collection[str]) -> Counter[str]:
        """Count the non-empty files that a container has written below each of the given paths."""
        below = _as_prefixes(points)
        files = (f"/{member.name}" for member, _ in self._stored() if member.size)
        paths = [path for path in files if f"{path}/".startswith(below)]
        return Counter(filter(None, (point_around(path, points) for path in paths)))

    def find_traces(self, subnets: Collection[str]) -> Traces:
        """Find the files in a container's writable layer that would be stale in a copy.

        Those are pid files, and files with an IP address in one of the `subnets`.
        """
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
        """Write the saved files of an original container into the container `id` of a copy.

        Files at or below an `omitted` path are skipped.
        """
        left_out = _as_prefixes(omitted)
        members = (
            _move_addresses(member, content, subnets)
            if content and f"/{member.name}" in address_files
            else (member, content)
            for member, content in self._stored()
            if not f"/{member.name}/".startswith(left_out)
        )
        if first := next(members, None):
            archive = _pack(itertools.chain([first], members))
            failure = f"the files of {self._container.name} cannot be copied"
            self._engine.ask(lambda api: api.put_archive(id, "/", archive), failure)


def _move_addresses(
    member: tarfile.TarInfo, content: IO[bytes], subnets: Mapping[str, str]
) -> Member:
    moved = traces.move_addresses_in_file(content.read(), subnets)
    _resize(member, len(moved))
    return member, io.BytesIO(moved)


def _pack(members: Iterable[Member]) -> Iterator[bytes]:
    """Yield a tar archive of the given files as a stream of chunks.

    `tarfile` would need a temporary file as large as the archive.
    """
    for member, content in members:
        yield member.tobuf()
        if content:
            yield from iter(partial(content.read, CHUNK_BYTES), b"")
        if content and (padding := -member.size % tarfile.BLOCKSIZE):
            yield bytes(padding)
    yield bytes(2 * tarfile.BLOCKSIZE)


def _compare(
    member: tarfile.TarInfo, content: IO[bytes] | None, before: _Version | None
) -> tuple[_Version, bool]:
    """Return a file's size and digest from a tar archive, and whether it has only grown.

    It has only grown if it is longer, and begins with the content that `before` describes.
    """
    if content is None:
        return _Version(0, member.linkname), False
    digest = hashlib.sha1()
    has_grown = False
    if before and before.size < member.size:
        for offset in range(0, before.size, CHUNK_BYTES):
            digest.update(content.read(min(CHUNK_BYTES, before.size - offset)))
        has_grown = digest.hexdigest() == before.digest
    while chunk := content.read(CHUNK_BYTES):
        digest.update(chunk)
    return _Version(member.size, digest.hexdigest()), has_grown


def _resize(member: tarfile.TarInfo, size: int) -> None:
    member.size = size
    member.pax_headers = {key: one for key, one in member.pax_headers.items() if key != "size"}


def _as_prefixes(folders: Collection[str]) -> tuple[str, ...]:
    return tuple(f"{folder.rstrip('/')}/" for folder in folders)
