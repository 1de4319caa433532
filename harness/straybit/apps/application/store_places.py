"""Where an application's stores are: in its containers, or at the addresses of `--through`."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from typing import Protocol

from straybit.apps.application.commands import run_here
from straybit.apps.application.servers import ThroughServer
from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.files import MAX_FILE_BYTES, TOO_LARGE, CopyError, read_file
from straybit.backends.containers.route import HOST
from straybit.chaos.errors import TargetError
from straybit.engine.state.readers.access import StoreAccess
from straybit.engine.state.readers.logins import StoreLogin, login_in, logins_for
from straybit.engine.state.readers.sqlite_image import UnsettledError
from straybit.engine.state.rows import StoreError
from straybit.stores.references import LoginSource
from straybit.target import Address
from straybit.targets.compose.containers.services import ComposeServices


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
        client = LoginSource(environment, read_file=partial(_read_text, self, name))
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
                raise OSError(TOO_LARGE)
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
        if keys := self._services.description.s3.get(name):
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
        """See StorePlaces. The tunnels end with the services' routes."""

    def _settings(self, name: str) -> LoginSource:
        config = self._services.inspect(name).config
        return LoginSource(config.environment, config.command, partial(_read_text, self, name))

    def _fetch(self, name: str, path: str) -> tuple[str, bytearray]:
        """Return the real path of a file, and its content."""
        try:
            return read_file(self._engine, self._services.inspect(name), path)
        except (EngineError, CopyError) as error:
            if isinstance(error, EngineError) and error.reason == "not found":
                return path, bytearray()
            raise UnsettledError(str(error)) from None

    @contextmanager
    def _reach(self, name: str, port: int) -> Iterator[Address]:
        """Listen only while a reader connects, since a server may need no password."""
        try:
            networks = self._services.inspect(name).network_settings.networks.values()
            address = next(filter(None, (network.ipv4_address for network in networks)), HOST)
            tunnel = self._services.routes.tunnel_into(name)
            local_port = tunnel.open_to(address, port)
        except EngineError as error:
            raise ConnectionError(str(error)) from None
        try:
            yield HOST, local_port
        finally:
            tunnel.shut(address, port)


def _read_text(places: StorePlaces, name: str, path: str) -> str:
    with suppress(OSError):  # the login then fails, and the store is named as unread
        return places.read_file(name, path).decode(errors="replace")
    return ""
