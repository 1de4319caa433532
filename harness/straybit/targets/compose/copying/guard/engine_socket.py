"""A socket that passes requests on to the engine, unless they are refused.

Each connection carries one request, so only its head and its settings have to be understood.
What follows them, such as an archive or the terminal of `docker exec`, is copied as it is.
"""

from __future__ import annotations

import json
import socket
import socketserver
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from io import BufferedIOBase
from pathlib import Path

from straybit.backends.containers.engine import EngineError, client_environment
from straybit.backends.temporary import folder_for_sockets
from straybit.targets.compose.copying.guard.rules import Request

CHUNK_BYTES = 256 * 1024
POLL_INTERVAL_S = 0.1

_ONLY_EMPTIED = b"/_data: device or resource busy"
"""Part of Docker's error for a volume that it has emptied but not removed, as on a private disk."""
_REMOVED = b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"

ExplainRefusal = Callable[[Request, bytes], str]


class _Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, path: Path, host: str, explain_refusal: ExplainRefusal) -> None:
        super().__init__(str(path), _Handler)
        self.host = host
        self.explain_refusal = explain_refusal


@contextmanager
def engine_socket(host: str, explain_refusal: ExplainRefusal) -> Iterator[str]:
    """Serve a Unix socket that filters Docker API requests, and yield its value for DOCKER_HOST.

    Requests that `explain_refusal` does not refuse are passed on to the engine at `host`.
    """
    with folder_for_sockets("guard") as folder:
        path = folder / "docker.sock"
        with _Server(path, host, explain_refusal) as server:
            serve = partial(server.serve_forever, POLL_INTERVAL_S)
            threading.Thread(target=serve, name="straybit-guard", daemon=True).start()
            try:
                yield f"unix://{path}"
            finally:
                server.shutdown()


class _Handler(BaseHTTPRequestHandler):
    server: _Server

    def handle(self) -> None:
        with suppress(OSError):  # the client or the engine has gone
            self.raw_requestline = self.rfile.readline(CHUNK_BYTES)
            if self.parse_request():
                self._answer()

    def log_message(self, *_: object) -> None:
        """Turn off the HTTP server's request log, which would appear in a test's output."""

    def _answer(self) -> None:
        request = Request.parse(self.command, self.path)
        size = int(self.headers.get("Content-Length", 0)) if request.has_settings else 0
        body = self.rfile.read(size)
        try:
            refusal = self.server.explain_refusal(request, body)
        except (EngineError, ValueError) as error:
            refusal = f"straybit cannot tell whether this concerns your own application: {error}"
        if refusal:
            self._refuse(refusal)
        else:
            self._pass_on(request, body)

    def _refuse(self, message: str) -> None:
        reply = json.dumps({"message": message}).encode()
        self.send_response(HTTPStatus.FORBIDDEN)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)
        self.connection.shutdown(socket.SHUT_WR)
        while self.rfile.read(CHUNK_BYTES):  # a client reads the reply only after its upload
            pass

    def _pass_on(self, request: Request, body: bytes) -> None:
        # Even a request for an upgrade must be the last one, since the engine may decline that.
        self.headers["Connection"] = "close"
        lines = [self.requestline, *(f"{name}: {value}" for name, value in self.headers.items())]
        with _connect(self.server.host) as engine, engine.makefile("rb") as replies:
            engine.sendall("\r\n".join([*lines, "", ""]).encode("latin-1") + body)
            if request.removes_volume_of_copy:  # to the next `up`, an empty one is as good as new
                reply = replies.read()
                self.wfile.write(_REMOVED if _ONLY_EMPTIED in reply else reply)
                return
            upload = threading.Thread(target=_copy, args=(self.rfile, engine), daemon=True)
            upload.start()
            _copy(replies, self.connection)
            upload.join()


@contextmanager
def _connect(host: str) -> Iterator[socket.socket]:
    """Yield a socket that is connected to the Docker engine.

    For an engine that needs TCP, TLS or SSH, the docker client makes the connection.
    """
    with ExitStack() as stack:
        if host.startswith("unix://"):
            near = stack.enter_context(socket.socket(socket.AF_UNIX))
            near.connect(host.removeprefix("unix://"))
        else:
            near, far = map(stack.enter_context, socket.socketpair())
            command = ["docker", "system", "dial-stdio"]
            client = subprocess.Popen(
                command, stdin=far.fileno(), stdout=far.fileno(), env=client_environment()
            )
            stack.enter_context(client)
            stack.callback(client.kill)
            far.close()
        yield near


def _copy(source: BufferedIOBase, sink: socket.socket) -> None:
    with suppress(OSError):
        while data := source.read1(CHUNK_BYTES):
            sink.sendall(data)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
