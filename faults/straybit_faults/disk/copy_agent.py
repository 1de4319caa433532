"""The program that copies an application's mounts. It can only read the originals."""

from __future__ import annotations

import heapq
import os
import re
import shutil
import stat
import time
from collections.abc import Collection
from itertools import islice
from pathlib import Path
from tempfile import TemporaryFile

import msgspec
from msgspec.structs import replace

from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk import traces
from straybit_faults.disk.contents import clone
from straybit_faults.disk.folders import MAX_INSPECTED_ENTRIES, empty_folder, kind_of, walk
from straybit_faults.disk.mirror import Mirror
from straybit_faults.disk.protocol import VOLUMES
from straybit_faults.disk.serving import serve
from straybit_faults.disk.snapshot import bytes_to_copy, copy_missing

BUSY_TIMEOUT_S = 0.5
"""How long one request waits for the busy files to rest."""

_MEMORY_DEVICES = {os.makedev(1, minor) for minor in (3, 5, 7, 8, 9)}
"""null, zero, full, random and urandom."""


class CopyAgent:
    """A part has the same name in all three folders."""

    def __init__(self, originals: Path, seed: Path, copies: Path) -> None:
        self._originals = originals
        self._seed = seed
        self._copies = copies
        self._mirrors: dict[str, Mirror] = {}

    def perform(self, request: protocol.CopyRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        result: object = None
        match request:
            case protocol.InspectSource(name):
                result = _inspect(self._originals / name)
            case protocol.MeasurePart():
                result = _measure(self._originals / request.name, self._seed, request)
            case protocol.MeasureRoom():
                free = shutil.disk_usage(self._seed).free
                result = protocol.Room(disk=free, memory=_free_memory())
            case protocol.MirrorPart():
                self._mirror(request)
            case protocol.ReadPart(name, is_strict):
                result = _as_change(name, self._mirrors[name].read_all(is_strict=is_strict))
            case protocol.ReadBusy(is_strict):
                result = self._await_rest(is_strict)
            case protocol.FindTraces(name, subnets, source):
                result = _find_traces(self._seed / name, subnets, source)
            case protocol.FillPart():
                self._fill(request)
        return result

    def _mirror(self, request: protocol.MirrorPart) -> None:
        mirror = self._mirrors[request.name] = Mirror(
            self._originals / request.name,
            self._seed / request.name,
            excluded=request.excluded,
            omitted=request.omitted,
            disposables=request.disposables,
            reserve_bytes=request.reserve_bytes,
        )
        mirror.read_all()

    def _await_rest(self, is_strict: bool) -> protocol.Change | None:
        """Repeat the quick readings here, since a rest may be too short for another request."""
        deadline = time.monotonic() + BUSY_TIMEOUT_S
        last = None
        while change := self._read_quickly(is_strict):
            last = change
            if time.monotonic() > deadline:
                return last
        return last and replace(last, is_settled=True)

    def _read_quickly(self, is_strict: bool) -> protocol.Change | None:
        for read in (Mirror.read_growing, Mirror.read_busy):
            paths = {name: read(one, is_strict=is_strict) for name, one in self._mirrors.items()}
            for name, path in paths.items():
                if path is not None:
                    return _as_change(name, path)
        return None

    def _fill(self, request: protocol.FillPart) -> None:
        seed, copy = self._seed / request.name, self._copies / request.name
        empty_folder(copy)  # the engine may have put the image's files there
        if not seed.is_dir():
            copy /= protocol.COPIED_FILE
        copy_missing(seed, copy, {})
        for path in request.address_files:
            file = copy / path
            file.write_bytes(traces.move_addresses_in_file(file.read_bytes(), request.subnets))
        for path in request.omitted:
            (copy / path).unlink()


def _printable(path: str) -> str:
    return os.fsencode(path).decode(errors="replace")


def _as_change(part: str, path: str | None) -> protocol.Change | None:
    return None if path is None else protocol.Change(_printable(path), part)


def _inspect(path: Path) -> protocol.SourceFacts:
    kind = kind_of(path)
    if kind == "special":
        is_harmless = path.is_char_device() and path.stat().st_rdev in _MEMORY_DEVICES
        return protocol.SourceFacts(kind=kind, is_harmless=is_harmless)
    entries = islice(walk(path), MAX_INSPECTED_ENTRIES)
    types = {stat.S_IFMT(status.st_mode) for _, status in entries}
    special_types = types - {stat.S_IFDIR, stat.S_IFREG, stat.S_IFLNK}
    return protocol.SourceFacts(
        kind=kind, has_socket=stat.S_IFSOCK in types, has_special_file=bool(special_types)
    )


def _measure(root: Path, seed: Path, request: protocol.MeasurePart) -> protocol.PartSize:
    marker = re.compile(f"(?:^|/)(?:{request.marker})$") if request.marker else None
    size = folder_bytes = 0
    has_marker = False
    files: list[tuple[int, str]] = []
    linked: dict[int, int] = {}
    for path, status in walk(root, request.excluded):
        has_marker = has_marker or bool(marker and marker.search(path))
        if stat.S_ISDIR(status.st_mode):
            folder_bytes += status.st_blksize
            continue
        if status.st_nlink > 1:
            linked[status.st_ino] = bytes_to_copy(status)
            continue
        size += bytes_to_copy(status)
        if stat.S_ISREG(status.st_mode) and status.st_size and path and path == _printable(path):
            files.append((bytes_to_copy(status), path))
    largest = heapq.nlargest(protocol.MAX_OMITTED_FILES, files)
    return protocol.PartSize(
        size=size + sum(linked.values()),
        folder_bytes=folder_bytes,
        has_marker=has_marker,
        largest={path: size for size, path in largest},
        can_clone=bool(largest) and _can_clone(root / largest[-1][1], seed),
    )


def _can_clone(file: Path, folder: Path) -> bool:
    try:
        with file.open("rb") as original, TemporaryFile(dir=folder) as copy:
            return clone(original.fileno(), copy.fileno())
    except OSError:  # it has just been removed
        return False


def _free_memory() -> int:
    meminfo = Path("/proc/meminfo").read_text()
    kilobytes = re.findall(r"MemAvailable: *(\d+)", meminfo)[0]
    return int(kilobytes) * 1024


def _find_traces(root: Path, subnets: Collection[str], source: str) -> protocol.Traces:
    pid_files, address_files = [], []
    for path, status in walk(root):
        is_candidate = traces.may_have_traces(path or source, status.st_size)
        if not (is_candidate and stat.S_ISREG(status.st_mode) and path == _printable(path)):
            continue
        content = (root / path).read_bytes()
        if traces.is_pid_file(path, content):
            pid_files.append(path)
        elif traces.is_address_file(path or source, content, subnets):
            address_files.append(path)
    return protocol.Traces(pid_files=tuple(pid_files), address_files=tuple(address_files))


def main() -> None:
    """Answer each request on standard input."""
    agent = CopyAgent(Path(VOLUMES), Path(protocol.SEED), Path(protocol.COPIES))
    serve(msgspec.json.Decoder(protocol.CopyRequest), agent.perform)


if __name__ == "__main__":
    main()
