"""Minimal clients for the ready-made systems, so that users need not install four drivers."""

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
    """A client of a server on a loopback port. It reconnects after an error.

    Methods raise OSError.
    """

    def __init__(self, port: int) -> None:
        self.port = port
        self._file: BufferedRWPair | None = None

    def close(self) -> None:
        """Close the connection."""
        file = self._file
        self._file = None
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
        if size is None:
            data = self._file.readline()
            is_complete = data.endswith(b"\n")
        else:
            data = self._file.read(size)
            is_complete = len(data) == size
        if not is_complete:
            raise RefusedError("the server closed the connection")
        return data


class JsonClient(Client):
    """A client of an HTTP API."""

    def ask(self, path: str, body: object = None) -> Any:  # noqa: ANN401 - JSON
        """GET a path, or POST `body` to it."""
        with closing(http.client.HTTPConnection(HOST, self.port, timeout=TIMEOUT_S)) as connection:
            try:
                if body is None:
                    connection.request("GET", path)
                else:
                    connection.request("POST", path, json.dumps(body))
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
        """Send a command and return the reply. If `words` is empty, read the next message."""
        request = b"*%d\r\n" % len(words)
        for word in words:
            request += b"$%d\r\n%s\r\n" % (len(word), word.encode("latin-1"))
        with self._request(request):
            return self._reply()

    def _reply(self) -> object:
        line = self._read().decode("latin-1").strip()
        match line[0], line[1:]:
            case "-", error:
                raise RefusedError(error)
            case "*", count:
                return [self._reply() for _ in range(int(count))]
            case "$", "-1":
                return None
            case "$", size:
                with_crlf = self._read(int(size) + 2)
                return with_crlf[:-2].decode("latin-1")
        return line[1:]


class PostgresClient(Client):
    """A client of a PostgreSQL server that trusts the user `postgres`."""

    def ask(self, sql: str) -> str:
        """Run `sql`, and return the value in the last row. The result must have one column."""
        body = sql.encode() + b"\0"
        with self._request(b"Q" + (len(body) + 4).to_bytes(4) + body):
            return self._reply()

    def _log_in(self) -> None:
        body = b"\0\3\0\0user\0postgres\0\0"
        with self._request((len(body) + 4).to_bytes(4) + body):
            self._reply()

    def _reply(self) -> str:
        value = b""
        while True:
            kind, size = struct.unpack("!cI", self._read(5))
            body = self._read(size - 4)
            if kind == b"E":  # ErrorResponse; its field M is the message
                _, _, rest = body.partition(b"\0M")
                message, _, _ = rest.partition(b"\0")
                raise RefusedError(message.decode(errors="replace"))
            if kind == b"D":  # DataRow: the number of columns, a length, and the value
                value = body[6:]
            if kind == b"Z":  # ReadyForQuery
                return value.decode(errors="replace")


class NatsClient(Client):
    """A client of JetStream."""

    _requests = 0

    def ask(self, subject: str, text: str = "") -> Any:  # noqa: ANN401 - JSON
        """Publish a message, and return JetStream's reply."""
        self._requests += 1
        inbox = f"reply.{self._requests % 10}"
        request = f"SUB {inbox} 1\r\nUNSUB 1 1\r\nPUB {subject} {inbox} {len(text)}\r\n{text}\r\n"
        with self._request(request.encode()):
            line = self._read_until_message()
            size = int(line.split()[-1])
            data = self._read(size + len(b"\r\n"))
            try:
                reply = json.loads(data)
            except ValueError:
                reply = {"error": data}
            if "error" in reply:
                raise RefusedError(str(reply["error"]))
            return reply

    def _read_until_message(self) -> bytes:
        """Return the first line of the next message, and answer any pings before it."""
        while True:
            line = self._read()
            if line.startswith((b"MSG", b"HMSG")):
                return line
            if line.startswith(b"PING"):
                with self._request(b"PONG\r\n"):
                    pass

    def _log_in(self) -> None:
        with self._request(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n'):
            self._read()
