"""The program of a view. It serves a socket for each service, until its input ends."""

from __future__ import annotations

import json
import select
import socket
import socketserver
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import NamedTuple

import msgspec

from straybit_faults.disk.serving import serve
from straybit_faults.view import protocol
from straybit_faults.view.answers import Answer, Question, Scene, UnansweredError, event_matcher
from straybit_faults.view.protocol import Json

MAX_EVENTS = 1000
MAX_QUOTED_CHARS = 200
REPLAY_S = 2.0
"""A new subscriber also gets the events of this past time.

The view is a moment behind the engine. Without the replay, a proxy could miss a container that
has started before it, if that shows up between the proxy's first list and its subscription.
"""
HANG_UP_CHECK_S = 1.0
DRAIN_TIMEOUT_S = 1.0
CHUNK_BYTES = 64 * 1024


class _Entry(NamedTuple):
    number: int
    arrived_at: float
    event: Json


class ViewAgent:
    """Shows a scene on the sockets in a folder."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.scene = Scene(version={}, info={}, networks=())
        self.refusals: dict[str, str] = {}
        self._events: deque[_Entry] = deque(maxlen=MAX_EVENTS)
        self._event_count = 0
        self._changed = threading.Condition()
        self._servers: list[_Server] = []

    def perform(self, request: protocol.ViewRequest) -> object:
        """Return the result of a request. Raises OSError."""
        match request:
            case protocol.OpenView(version=version, info=info, networks=networks):
                self.scene = Scene(version=version, info=info, networks=networks)
                for service, name in request.sockets.items():
                    self._listen(service, self._folder / name)
            case protocol.ShowChange(event, container):
                self._show(event, container)
            case protocol.ListRefusals():
                return [protocol.Refusal(*pair) for pair in self.refusals.copy().items()]
        return None

    def close(self) -> None:
        """Stop listening."""
        for server in self._servers:
            server.shutdown()
            server.server_close()

    def _listen(self, service: str, path: Path) -> None:
        server = _Server(path, self, service)
        path.chmod(0o666)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self._servers.append(server)

    def _show(self, event: Json, container: Json | None) -> None:
        """The scene is replaced as a whole, since other threads are reading it."""
        id = event["Actor"]["ID"]
        containers = {key: one for key, one in self.scene.containers.items() if key != id}
        if container is not None:
            containers[id] = container
        self.scene = replace(self.scene, containers=containers)
        with self._changed:
            self._event_count += 1
            self._events.append(_Entry(self._event_count, time.monotonic(), event))
            self._changed.notify_all()

    def count_old_events(self) -> int:
        """Return the number of the last event that a new subscriber does not get."""
        with self._changed:
            since = time.monotonic() - REPLAY_S
            return self._event_count - sum(one.arrived_at > since for one in self._events)

    def await_events(self, after: int, timeout_s: float) -> list[_Entry]:
        """Return the events after the one with this number, as soon as there is any."""
        with self._changed:
            self._changed.wait_for(lambda: self._event_count > after, timeout_s)
            return [one for one in self._events if one.number > after]


class _Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, path: Path, view: ViewAgent, service: str) -> None:
        super().__init__(str(path), _Handler)
        self.view = view
        self.service = service


class _Handler(BaseHTTPRequestHandler):
    """Each connection carries one request, whatever its method."""

    server: _Server
    protocol_version = "HTTP/1.1"

    def handle(self) -> None:
        with suppress(OSError):  # the client has gone
            self.raw_requestline = self.rfile.readline(CHUNK_BYTES)
            if self.parse_request():
                self._answer(Question.parse(self.command, self.path))

    def log_message(self, *_: object) -> None:
        """Log nothing."""

    def _answer(self, question: Question) -> None:
        try:
            if question.path == "/events":
                self._stream_events(event_matcher(question))
            else:
                self._send(self.server.view.scene.answer(question))
        except UnansweredError:
            self._refuse(question)

    def _refuse(self, question: Question) -> None:
        request = f"{question.method} {question.path}"[:MAX_QUOTED_CHARS]
        self.server.view.refusals.setdefault(self.server.service, request)
        message = f"straybit refuses {request}: a copy only has a read-only view of its containers"
        self._send(Answer(HTTPStatus.FORBIDDEN, {"message": message}))
        self.connection.shutdown(socket.SHUT_WR)
        self.connection.settimeout(DRAIN_TIMEOUT_S)
        while self.rfile.read(CHUNK_BYTES):  # a client reads the reply only after its upload
            pass

    def _send(self, answer: Answer) -> None:
        if isinstance(answer.body, str):
            content_type, body = "text/plain", answer.body.encode()
        else:
            content_type, body = "application/json", json.dumps(answer.body).encode()
        framing = {"Content-Length": str(len(body)), "Connection": "close"}
        self._begin(answer.status, {"Content-Type": content_type, **framing})
        if self.command != "HEAD":
            self.wfile.write(body)

    def _begin(self, status: HTTPStatus, headers: dict[str, str]) -> None:
        api_version = self.server.view.scene.version["ApiVersion"]
        common = {"Api-Version": api_version, "Ostype": "linux"}
        self.send_response(status)
        for name, value in (common | headers).items():
            self.send_header(name, value)
        self.end_headers()

    def _stream_events(self, is_wanted: Callable[[Json], bool]) -> None:
        """Docker's SDK for Python needs chunks, and go-dockerclient rejects `Connection: close`."""
        view = self.server.view
        last = view.count_old_events()
        is_chunked = self.request_version == "HTTP/1.1"
        framing = {"Transfer-Encoding": "chunked"} if is_chunked else {}
        self._begin(HTTPStatus.OK, {"Content-Type": "application/json", **framing})
        while not self._has_hung_up():
            for entry in view.await_events(last, HANG_UP_CHECK_S):
                last = entry.number
                if is_wanted(entry.event):
                    line = json.dumps(entry.event).encode() + b"\n"
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line) if is_chunked else line)

    def _has_hung_up(self) -> bool:
        poller = select.poll()
        poller.register(self.connection, select.POLLHUP)
        return bool(poller.poll(0))


def main() -> None:
    """Answer each request on standard input."""
    serve(msgspec.json.Decoder(protocol.ViewRequest), ViewAgent(Path(protocol.SOCKETS)).perform)


if __name__ == "__main__":
    main()
