"""The program that copies an application's mounts. It can only read the originals."""

from __future__ import annotations

import os
import re
import shutil
import stat
from collections import deque
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

import msgspec

from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk import traces
from straybit_faults.disk.folders import MAX_INSPECTED_ENTRIES, empty_folder, kind_of
from straybit_faults.disk.mirror import Mirror
from straybit_faults.disk.protocol import VOLUMES
from straybit_faults.disk.serving import serve
from straybit_faults.disk.snapshot import bytes_to_copy, copy_missing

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
        match request:
            case protocol.InspectSource(name):
                return _inspect(self._originals / name)
            case protocol.MeasurePart():
                return _measure(self._originals / request.name, request)
            case protocol.MeasureRoom():
                return protocol.Room(disk=shutil.disk_usage(self._seed).free, memory=_free_memory())
            case protocol.MirrorPart():
                changed = self._mirror_of(request).update()
                return None if changed is None else _printable(changed)
            case protocol.FindTraces(name, subnets, source):
                return _find_traces(self._seed / name, subnets, source)
            case protocol.FillPart():
                self._fill(request)
        return None

    def _mirror_of(self, request: protocol.MirrorPart) -> Mirror:
        name = request.name
        if name not in self._mirrors:
            self._mirrors[name] = Mirror(
                self._originals / name,
                self._seed / name,
                excluded=request.excluded,
                reserve_bytes=request.reserve_bytes,
            )
        return self._mirrors[name]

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


def _walk(root: Path, excluded: Collection[str] = ()) -> Iterator[tuple[str, os.stat_result]]:
    """Yield each entry with its path from the root, the least deep ones first."""
    waiting = deque([""])
    while waiting:
        path = waiting.popleft()
        with suppress(FileNotFoundError, NotADirectoryError, PermissionError):  # it is in use
            status = (root / path).lstat()
            yield path, status
            if stat.S_ISDIR(status.st_mode) and path not in excluded:
                waiting += (f"{path}/{one.name}".lstrip("/") for one in (root / path).iterdir())


def _inspect(path: Path) -> protocol.SourceFacts:
    kind = kind_of(path)
    if kind == "special":
        is_harmless = path.is_char_device() and path.stat().st_rdev in _MEMORY_DEVICES
        return protocol.SourceFacts(kind=kind, is_harmless=is_harmless)
    entries = islice(_walk(path), MAX_INSPECTED_ENTRIES)
    types = {stat.S_IFMT(status.st_mode) for _, status in entries}
    special_types = types - {stat.S_IFDIR, stat.S_IFREG, stat.S_IFLNK}
    return protocol.SourceFacts(
        kind=kind, has_socket=stat.S_IFSOCK in types, has_special_file=bool(special_types)
    )


def _measure(root: Path, request: protocol.MeasurePart) -> protocol.PartSize:
    marker = re.compile(f"(?:^|/)(?:{request.marker})$") if request.marker else None
    size = 0
    has_marker = False
    for path, status in _walk(root, request.excluded):
        if not stat.S_ISDIR(status.st_mode):
            size += bytes_to_copy(status)
        has_marker = has_marker or bool(marker and marker.search(path))
        if size > request.max_bytes:
            break
    return protocol.PartSize(size=size, has_marker=has_marker)


def _free_memory() -> int:
    meminfo = Path("/proc/meminfo").read_text()
    kilobytes = re.findall(r"MemAvailable: *(\d+)", meminfo)[0]
    return int(kilobytes) * 1024


def _find_traces(root: Path, subnets: Collection[str], source: str) -> protocol.Traces:
    pid_files, address_files = [], []
    for path, status in _walk(root):
        is_candidate = stat.S_ISREG(status.st_mode) and path == _printable(path)
        if not (is_candidate and traces.may_have_traces(path or source, status.st_size)):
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
