"""What the visitor of a copy gets: the published ports, and the files beside the description."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from straybit.backends.containers.details import ContainerDetails
from straybit.chaos.errors import TargetError
from straybit.chaos.faults.disk_outage import format_size
from straybit.targets.compose.description.links import Model, owner_of, published_ports
from straybit_faults.gate.protocol import Forward, StoreFile

MAX_BYTES = 20 * 10**6
"""How many bytes the visitor's files may have together."""

_PATH = re.compile(r"[\w./-]+")
_INTERPRETERS = {".py": b"#!/usr/bin/env python3\n", ".sh": b"#!/bin/bash\n"}


def list_forwards(model: Model, containers: Mapping[str, ContainerDetails]) -> list[Forward]:
    """Return the ports to forward from the visitor's `localhost` to the services of a copy.

    `containers` are those of the original. Docker may publish another host port at each start, so
    the port number inside the container is forwarded, too.
    """
    outer, inner = [], []
    for name, service in model["services"].items():
        host = owner_of(model, name)
        for port in published_ports(service):
            numbers = _outer_ports(service, containers.get(name), port)
            outer += [Forward(number, host, port) for number in numbers]
            inner.append(Forward(port, host, port))
    by_port: dict[int, Forward] = {}
    for forward in (*outer, *inner):
        by_port.setdefault(forward.port, forward)
    return list(by_port.values())


def _outer_ports(service: Model, container: ContainerDetails | None, port: int) -> list[int]:
    entries = (one for one in service["ports"] if one.get("protocol", "tcp") == "tcp")
    texts = [str(one.get("published") or "") for one in entries if one["target"] == port]
    if container is not None:
        texts += [one.host_port for one in container.network_settings.ports.get(f"{port}/tcp", ())]
    return [int(text) for text in texts if text.isdigit() and int(text)]


def list_files(folder: Path, commands: Iterable[str]) -> Iterator[StoreFile]:
    """Yield the user's files to copy into the visitor's container, for the commands that run there.

    The files that the commands mention come first. The other files in `folder` follow as far as
    they fit. Raises TargetError if the mentioned ones are too large, or cannot be read.
    """
    words = {word for command in commands for word in _PATH.findall(command)}
    paths = (Path(word) for word in words if not word.startswith("/") and ".." not in word)
    named = sorted({folder / path for path in paths if _size_of(folder / path) is not None})
    others = [file for file in folder.iterdir() if _size_of(file) is not None and file not in named]
    room = MAX_BYTES
    for file in (*named, *sorted(others, key=lambda file: _size_of(file) or 0)):
        room -= _size_of(file) or 0
        try:
            content = _read(file, fits=room >= 0)
        except OSError as error:
            if file in named:
                reason = error.strerror or error
                raise TargetError(f"The visitor cannot have {file.name}: {reason}.") from None
        else:
            yield StoreFile(file.relative_to(folder).as_posix(), _runnable(file, content))


def _read(file: Path, *, fits: bool) -> bytes:
    if not fits:
        raise OSError(f"its files may have {format_size(MAX_BYTES)} together")
    return file.read_bytes()


def _size_of(path: Path) -> int | None:
    """Return the size of a regular file, or None for any other path."""
    with suppress(OSError):
        if path.is_file():
            return path.stat().st_size
    return None


def _runnable(file: Path, content: bytes) -> bytes:
    """Convert a script that Windows has saved into one that Linux can run.

    Other files are returned unchanged.
    """
    text = content.decode("utf-8-sig", "surrogateescape").encode("utf-8", "surrogateescape")
    if text.startswith(b"#!"):
        return text.replace(b"\r\n", b"\n")
    if interpreter := _INTERPRETERS.get(file.suffix):
        return interpreter + text.replace(b"\r\n", b"\n")
    return content
