"""Read the certificate and the key that the user has named, from the container of their server."""

from __future__ import annotations

import io
import tarfile
from contextlib import suppress

from docker import APIClient

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.engine.capture.tls_option import MAX_PEM_SIZE
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import TlsSettings

_NOT_A_FILE = 0x8F28_0000  # ModeType of Go's io/fs, which the engine reports


def read_pem(services: ComposeServices, service: str, settings: TlsSettings) -> bytes:
    """Return a service's TLS certificate and key as PEM, or no bytes if the user names none.

    Raises TargetError.
    """
    if not (settings.certificate or settings.key):
        return b""
    paths = (settings.certificate, settings.key)
    if not all(path.startswith("/") for path in paths):
        raise TargetError(
            f"tls: name both the certificate and the key of {service}, "
            "by their absolute paths in its container."
        )
    if service not in services.names:
        raise TargetError(f"tls: {service} is not running, so its certificate cannot be read.")
    return b"\n".join(_read_file(services, service, path) for path in paths)


def _read_file(services: ComposeServices, service: str, path: str) -> bytes:
    """Return the content of a file in a service's container.

    The engine can copy from an image without programs, but not from a tmpfs.
    """
    container = services.inspect(service).id
    with suppress(EngineError):
        return services.application.engine.ask(lambda api: _copy(api, container, path), path)
    with suppress(EngineError):  # its message could quote a part of the key
        return services.execute(service, ["head", "-c", str(MAX_PEM_SIZE), path]).encode()
    raise TargetError(f"tls: the file {path} cannot be read in the container of {service}.")


def _copy(api: APIClient, container: str, path: str) -> bytes:
    chunks, status = api.get_archive(container, path)
    if status and status["linkTarget"]:
        b"".join(chunks)  # frees the connection
        chunks, status = api.get_archive(container, status["linkTarget"])
    if not status or status["mode"] & _NOT_A_FILE or status["size"] > MAX_PEM_SIZE:
        raise TargetError(f"tls: {path} is not a PEM file.")
    with tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive:
        file = archive.extractfile(archive.getmembers()[0])
        return b"" if file is None else file.read()
