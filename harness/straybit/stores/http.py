"""What the drivers of keys share if their store speaks HTTP."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPMessage
from typing import ClassVar, NamedTuple

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.driver import ServerError
from straybit.stores.keys import KeyDriver
from straybit.stores.node import S


class HttpReply(NamedTuple):
    """A whole reply."""

    status: int
    headers: HTTPMessage
    body: bytes


class StatusError(ServerError):
    """An error with its HTTP `status`."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message or f"status {status}")
        self.status = status


class HttpDriver(KeyDriver[S, HTTPConnection]):
    """Keeps one connection, which never reconnects by itself."""

    speaks_http = True
    refusals: ClassVar[Mapping[int, type[RefusedError]]]
    """The statuses that the server sends before it has passed a request on."""

    def _open(self) -> HTTPConnection:
        connection = HTTPConnection("localhost")
        connection.auto_open = False
        connection.sock = self._open_socket()
        self._cleanup.callback(connection.close)
        return connection

    def _as_refusal(self, error: Exception) -> RefusedError | None:
        refusal = self.refusals.get(error.status) if isinstance(error, StatusError) else None
        return refusal(str(error)) if refusal else None

    @contextmanager
    def _reply(
        self, method: str, path: str, body: bytes | None, headers: Mapping[str, str]
    ) -> Iterator[HttpReply]:
        """Send a request. An error of the block counts as one of that request."""
        with self._request() as connection:
            reply = exchange(connection, method, path, body, headers)
            if connection.sock is None:  # the server has closed it
                self._disconnect()
            yield reply


def exchange(
    connection: HTTPConnection,
    method: str,
    path: str,
    body: bytes | None,
    headers: Mapping[str, str],
) -> HttpReply:
    """Send a request, and read its whole reply."""
    connection.request(method, path, body, headers)
    response = connection.getresponse()
    return HttpReply(response.status, response.headers, response.read())
