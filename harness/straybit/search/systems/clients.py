"""Clients for the ready-made systems, on the drivers of their stores. They raise OSError."""

from __future__ import annotations

import json
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from io import BufferedRWPair
from typing import Any, ClassVar

import redis
import urllib3

from straybit.stores.etcd.driver import EtcdDriver, EtcdSettings
from straybit.stores.node import S, StoreNode
from straybit.stores.postgres.driver import PostgresDriver, PostgresSettings
from straybit.stores.redis.driver import RedisDriver, RedisSettings

HOST = "127.0.0.1"
TIMEOUT_S = 2.0


class Client:
    """A client of a server on a loopback port. It reconnects after an error.

    Methods raise OSError.
    """

    driver_errors: ClassVar[tuple[type[Exception], ...]] = ()

    def __init__(self, port: int) -> None:
        self.port = port
        self._connection: Any = None
        self._cleanup = ExitStack()

    def close(self) -> None:
        """Close the connection."""
        self._connection = None
        with suppress(OSError, *self.driver_errors):  # the server may be gone
            self._cleanup.close()

    def _connect(self) -> object:
        """Return a new connection, which `_cleanup` closes."""
        raise NotImplementedError

    def _node(self, settings: S) -> StoreNode[S]:
        return StoreNode(str(self.port), settings, lambda: (HOST, self.port))

    @contextmanager
    def _connected(self) -> Iterator[Any]:
        try:
            if self._connection is None:
                self._connection = self._connect()
            yield self._connection
        except OSError:
            self.close()
            raise
        except self.driver_errors as error:
            self.close()
            raise OSError(str(error)) from error


class JsonClient(Client):
    """A client of an HTTP API, such as the one that monitors NATS."""

    driver_errors = (urllib3.exceptions.HTTPError,)

    def ask(self, path: str, body: object = None) -> Any:  # noqa: ANN401 - JSON
        """GET a path, or POST `body` to it."""
        with closing(self), self._connected() as pool:
            if body is None:
                reply = pool.request("GET", path)
            else:
                reply = pool.request("POST", path, body=json.dumps(body))
        text = reply.data.decode(errors="replace")
        if reply.status != 200:
            raise OSError(text.strip())
        return json.loads(text)

    def _connect(self) -> object:
        pool = urllib3.HTTPConnectionPool(HOST, self.port, timeout=TIMEOUT_S, retries=False)
        return self._cleanup.enter_context(pool)


class _RedisSession(RedisDriver):
    """Sends only what it is told to, and keeps its connection, which may have subscribed."""

    def _open(self) -> redis.Connection:
        return self._log_in()

    def _is_stale(self) -> bool:
        return False


class RespClient(Client):
    """A client of Valkey or Redis."""

    driver_errors = (redis.RedisError,)

    def ask(self, *words: str) -> Any:  # noqa: ANN401 - text, None, or a list of them
        """Send a command and return the reply. If `words` is empty, read the next message."""
        with self._connected() as driver:
            return _as_text(driver.ask(*(word.encode("latin-1") for word in words)))

    def _connect(self) -> object:
        driver = _RedisSession(self._node(RedisSettings(kind="redis")), TIMEOUT_S)
        return self._cleanup.enter_context(closing(driver))


def _as_text(reply: object) -> object:
    match reply:
        case list():
            return list(map(_as_text, reply))
        case bytes():
            return reply.decode("latin-1")
        case int():
            return str(reply)
        case Exception():
            raise reply
    return reply


class PostgresClient(Client):
    """A client of a PostgreSQL server that trusts the user `postgres`."""

    def ask(self, sql: str) -> str:
        """Run `sql`, and return the value in the last row. The result must have one column."""
        with self._connected() as driver:
            rows, _ = driver.ask(sql)
        return str(_as_text(rows[-1][0]) or "") if rows else ""

    def _connect(self) -> object:
        driver = PostgresDriver(self._node(PostgresSettings(kind="postgres")), TIMEOUT_S)
        return self._cleanup.enter_context(closing(driver))


class EtcdClient(Client):
    """A client of etcd."""

    def ask(self, path: str, request: object = None) -> Any:  # noqa: ANN401 - JSON
        """Send a request to the JSON gateway."""
        with self._connected() as driver:
            return driver.ask(path, request)

    def _connect(self) -> object:
        driver = EtcdDriver(self._node(EtcdSettings(kind="etcd")), TIMEOUT_S)
        return self._cleanup.enter_context(closing(driver))


class NatsClient(Client):
    """A client of JetStream, for which straybit depends on no driver."""

    _requests = 0

    def ask(self, subject: str, text: str = "") -> Any:  # noqa: ANN401 - JSON
        """Publish a message, and return JetStream's reply."""
        self._requests += 1
        inbox = f"reply.{self._requests % 10}"
        request = f"SUB {inbox} 1\r\nUNSUB 1 1\r\nPUB {subject} {inbox} {len(text)}\r\n{text}\r\n"
        with self._connected() as stream:
            stream.write(request.encode())
            data = _read_nats_message(stream)
            try:
                reply = json.loads(data)
            except ValueError:
                reply = {"error": data}
            if "error" in reply:
                raise OSError(str(reply["error"]))
            return reply

    def _connect(self) -> object:
        with socket.create_connection((HOST, self.port), TIMEOUT_S) as connection:
            stream = self._cleanup.enter_context(connection.makefile("rwb"))
        stream.readline()  # the server's greeting
        stream.write(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n')
        return stream


def _read_nats_message(stream: BufferedRWPair) -> bytes:
    """Send what was written, answer any pings, and return the payload of the next message."""
    while True:
        stream.flush()
        line = stream.readline()
        if not line.endswith(b"\n"):
            raise OSError("the server closed the connection")
        if line.startswith((b"MSG", b"HMSG")):
            return stream.read(int(line.split()[-1]) + len(b"\r\n"))
        if line.startswith(b"PING"):
            stream.write(b"PONG\r\n")
