"""Where an application's stores are: in its containers, or at the addresses of `--through`."""

from __future__ import annotations

import os
import tarfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from io import BytesIO
from pathlib import Path, PurePosixPath
from typing import Protocol

from docker import APIClient

from straybit.apps.application.commands import run_here
from straybit.apps.application.servers import ThroughServer
from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.route import HOST
from straybit.backends.containers.tunnel import PortTunnel, open_tunnel
from straybit.chaos.errors import TargetError
from straybit.engine.state.rows import StoreError
from straybit.engine.state.stores.access import StoreAccess
from straybit.engine.state.stores.logins import ServiceSettings, StoreLogin, login_in, logins_for
from straybit.engine.state.stores.sqlite_image import UnsettledError
from straybit.target import Address
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.image import proxy_image

MAX_FILE_BYTES = 256 * 1024 * 1024
MAX_LINKS = 8
"""Number of symbolic links that are followed to a file in a container."""

_TOO_LARGE = f"it has more than {MAX_FILE_BYTES >> 20} MB"


class StorePlaces(Protocol):
    """The servers, files and commands of an application."""

    def access(self, name: str, port: int) -> StoreAccess:
        """Return the way to a server, and its logins. Raises StoreError."""

    def run(self, name: str, command: str) -> str:
        """Return the output of a `state` command. Raises StoreError."""

    def read_file(self, name: str, path: str) -> bytearray:
        """Return the content of a file; nothing if it is missing. Raises OSError."""

    def resolve(self, name: str, path: str) -> str:
        """Return the absolute path of a file, or of its target if it is a link."""

    def close(self) -> None:
        """Release whatever leads to the servers."""


class LocalPlaces:
    """StorePlaces for `--through`."""

    def __init__(self, servers: Sequence[ThroughServer]) -> None:
        self._servers = {(server.name, server.address[1]): server for server in servers}

    def access(self, name: str, port: int) -> StoreAccess:
        """See StorePlaces."""
        server = self._servers[name, port]
        environment = {**os.environ, server.variable: server.setting}
        client = ServiceSettings(environment, read_file=partial(_read_text, self, name))
        return StoreAccess(
            name=name,
            reach=lambda: nullcontext(server.address),
            logins=[login_in(server.variable, client)],
            clients=[client],
        )

    def run(self, name: str, command: str) -> str:
        """See StorePlaces."""
        try:
            return run_here(f"--state {name}", command)
        except TargetError as error:
            raise StoreError(str(error)) from None

    def read_file(self, name: str, path: str) -> bytearray:
        """See StorePlaces."""
        with suppress(FileNotFoundError), Path(path).open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            if size > MAX_FILE_BYTES:
                raise OSError(_TOO_LARGE)
            content = bytearray(size)
            del content[file.readinto(content) :]
            return content
        return bytearray()

    def resolve(self, name: str, path: str) -> str:
        """See StorePlaces."""
        return os.path.realpath(path)

    def close(self) -> None:
        """See StorePlaces."""


class ContainerPlaces:
    """StorePlaces for containers.

    A server is called from within its own network namespace, which the proxies do not watch.
    It is called at its container's address, where it has the same rules as for the application.
    """

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._engine = services.application.engine
        self._tunnels: dict[str, PortTunnel] = {}
        self._started_at: dict[str, str] = {}

    def access(self, name: str, port: int) -> StoreAccess:
        """See StorePlaces."""
        containers = [other for other in self._services.names if service_of(other) == name]
        if len(containers) != 1:
            reason = "has several containers" if containers else "is no part of the application"
            raise StoreError(
                f"{name} is not read, because it {reason}. "
                "Print its data with --state SERVICE=COMMAND."
            )
        details = self._services.inspect(name)
        hosts = {name, details.name, details.config.hostname}
        for network in details.network_settings.networks.values():
            hosts.update(filter(None, [network.ipv4_address, *network.aliases]))
        clients = [self._settings(other) for other in self._services.names if other != name]
        logins = [login for client in clients for login in logins_for(hosts, client)]
        if keys := self._services.hints.s3.get(name):
            logins.append(StoreLogin(keys.access_key, keys.secret_key))
        return StoreAccess(
            name=name,
            reach=partial(self._reach, name, port),
            settings=self._settings(name),
            logins=logins,
            clients=clients,
            is_shared=False,
            exec_words=("docker", "exec", "--interactive", details.id),
        )

    def run(self, name: str, command: str) -> str:
        """See StorePlaces."""
        try:
            return self._services.shell(name, command)
        except BackendError as error:
            raise StoreError(f"The `state` of {name} cannot be read: {error}") from None

    def read_file(self, name: str, path: str) -> bytearray:
        """See StorePlaces. This needs no program in the container, and works after its exit."""
        return self._fetch(name, path)[1]

    def resolve(self, name: str, path: str) -> str:
        """See StorePlaces."""
        with suppress(OSError):  # `read_file` reports it
            return self._fetch(name, path)[0]
        return path

    def close(self) -> None:
        """See StorePlaces."""
        while self._tunnels:
            self._tunnels.popitem()[1].close()

    def _settings(self, name: str) -> ServiceSettings:
        config = self._services.inspect(name).config
        return ServiceSettings(config.environment, config.command, partial(_read_text, self, name))

    def _fetch(self, name: str, path: str) -> tuple[str, bytearray]:
        """Return the real path of a file, and its content."""
        try:
            details = self._services.inspect(name)
            path = str(PurePosixPath(details.config.working_dir or "/", path))
            for _ in range(MAX_LINKS):
                download = partial(_download, details.id, path)
                archive = self._engine.ask(download, "it cannot be copied")
                if len(archive) > MAX_FILE_BYTES:
                    raise OSError(_TOO_LARGE)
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
            raise UnsettledError(str(error)) from None  # it may have shrunk or vanished meanwhile
        raise OSError("it is not a file")

    @contextmanager
    def _reach(self, name: str, port: int) -> Iterator[Address]:
        """Listen only while a reader connects, since a server may need no password."""
        try:
            tunnel = self._tunnel_to(name)
            local_port = tunnel.open(HOST, port)
        except EngineError as error:
            raise ConnectionError(str(error)) from None
        try:
            yield HOST, local_port
        finally:
            tunnel.shut(HOST, port)

    def _tunnel_to(self, name: str) -> PortTunnel:
        details = self._services.inspect(name)
        started_at = details.state.started_at  # each start has a new network namespace
        tunnel = self._tunnels.get(name)
        if tunnel is not None and (tunnel.failure or self._started_at[name] != started_at):
            self._tunnels.pop(name).close()
        if name not in self._tunnels:
            image = proxy_image(self._engine, lambda _: None)
            networks = details.network_settings.networks.values()
            address = next(filter(None, (network.ipv4_address for network in networks)), "")
            self._tunnels[name] = open_tunnel(image, container=details.id, far_host=address)
            self._started_at[name] = started_at
        return self._tunnels[name]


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


def _read_text(places: StorePlaces, name: str, path: str) -> str:
    with suppress(OSError):  # the login then fails, and the store is named as unread
        return places.read_file(name, path).decode(errors="replace")
    return ""
