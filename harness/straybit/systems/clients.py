"""The few requests that ready-made systems make of their servers,
so that users need not install four drivers.
"""

from __future__ import annotations

import http.client
import json
import socket
import struct
from collections.abc import Iterator
from contextlib import closing, contextmanager
from io import BufferedRWPair
from typing import Any

HOST = "127.0.0.1"
TIMEOUT_S = 2.0


class RefusedError(OSError):
    """A server answered with an error, or closed the connection."""


class Client:
    """A connection to a port of loopback, which is opened again after an error.

    Methods raise OSError.
    """

    def __init__(self, port: int) -> None:
        self.port = port
        self._file: BufferedRWPair | None = None

    def close(self) -> None:
        """Close the connection."""
        file, self._file = self._file, None
        if file is not None:
            file.close()

    def _log_in(self) -> None:
        """Send the handshake of a new connection."""

    @contextmanager
    def _request(self, data: bytes) -> Iterator[None]:
        try:
            if self._file is None:
                with socket.create_connection((HOST, self.port), TIMEOUT_S) as connection:
                    self._file = connection.makefile("rwb")
                self._log_in()
            self._file.write(data)
            self._file.flush()
            yield
        except OSError:
            self.close()
            raise

    def _read(self, size: int | None = None) -> bytes:
        """Read `size` bytes, or a line if `size` is None."""
        assert self._file is not None
        data = self._file.readline() if size is None else self._file.read(size)
        if len(data) != size and not (size is None and data.endswith(b"\n")):
            raise RefusedError("the server closed the connection")
        return data


class JsonClient(Client):
    """A client of an HTTP API."""

    def ask(self, path: str, body: object = None) -> Any:  # noqa: ANN401 - JSON
        """GET a path, or POST `body` to it."""
        with closing(http.client.HTTPConnection(HOST, self.port, timeout=TIMEOUT_S)) as connection:
            try:
                connection.request(
                    *(("GET", path) if body is None else ("POST", path, json.dumps(body)))
                )
                reply = connection.getresponse()
                text = reply.read().decode(errors="replace")
            except http.client.HTTPException as error:
                raise RefusedError(repr(error)) from error
        if reply.status != 200:
            raise RefusedError(text.strip())
        return json.loads(text)


class RespClient(Client):
    """A client of Valkey or Redis."""

    def ask(self, *words: str) -> Any:  # noqa: ANN401 - text, None, or a list of them
        """Send a command, and return the reply; without words, return the next message."""
        parts = [word.encode("latin-1") for word in words]
        with self._request(
            b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(one), one) for one in parts)
        ):
            return self._reply()

    def _reply(self) -> object:
        line = self._read().decode("latin-1").strip()
        match line[0], line[1:]:
            case "-", error:
                raise RefusedError(error)
            case "*", count:
                return [self._reply() for _ in range(int(count))]
            case "$", size:
                return None if size == "-1" else self._read(int(size) + 2)[:-2].decode("latin-1")
        return line[1:]


class PostgresClient(Client):
    """A client of a PostgreSQL server that trusts the user `postgres`."""

    def ask(self, sql: str) -> str:
        """Run statements, and return the value of the last row, which must have one column."""
        with self._request(b"Q" + (len(sql.encode()) + 5).to_bytes(4) + sql.encode() + b"\0"):
            return self._reply()

    def _log_in(self) -> None:
        body = b"\0\3\0\0user\0postgres\0\0"
        with self._request((len(body) + 4).to_bytes(4) + body):
            self._reply()

    def _reply(self) -> str:
        kind, value = b"", b""
        while kind != b"Z":
            kind, size = struct.unpack("!cI", self._read(5))
            body = self._read(size - 4)
            if kind == b"E":
                raise RefusedError(
                    body.partition(b"\0M")[2].partition(b"\0")[0].decode(errors="replace")
                )
            value = body[6:] if kind == b"D" else value
        return value.decode(errors="replace")


class NatsClient(Client):
    """A client of JetStream."""

    _asked = 0

    def ask(self, subject: str, text: str = "") -> Any:  # noqa: ANN401 - JSON
        """Publish a message, and return JetStream's reply."""
        self._asked += 1
        inbox = f"reply.{self._asked % 10}"
        with self._request(
            (
                f"SUB {inbox} 1\r\nUNSUB 1 1\r\nPUB {subject} {inbox} {len(text)}\r\n{text}\r\n"
            ).encode()
        ):
            while not (line := self._read()).startswith((b"MSG", b"HMSG")):
                with self._request(b"PONG\r\n" if line.startswith(b"PING") else b""):
                    continue
            data = self._read(int(line.split()[-1]) + 2)
            try:
                reply = json.loads(data)
            except ValueError:
                reply = {"error": data}
            if "error" in reply:
                raise RefusedError(str(reply["error"]))
            return reply

    def _log_in(self) -> None:
        with self._request(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n'):
            self._read()
