"""The program of a gate, a relay or a placeholder. It answers requests until its input ends."""

from __future__ import annotations

import socket
import socketserver
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from straybit_faults.disk.protocol import DiskError
from straybit_faults.disk.serving import serve
from straybit_faults.gate import protocol
from straybit_faults.gate.names import read_question

DNS_PORT = 53
MAX_LOOKUPS = 1000
KNOCK_TIMEOUT_S = 0.5
CONNECT_TIMEOUT_S = 10.0
CHUNK_BYTES = 256 * 1024
LOOPBACK = "127.0.0.1"


class _TcpServer(socketserver.ThreadingTCPServer):
    request_queue_size = socket.SOMAXCONN


class GateAgent:
    """Serves in the background what it has been asked to."""

    def __init__(self) -> None:
        self._lookups: set[protocol.Lookup] = set()
        self._called_at: dict[str, float] = {}

    def perform(self, request: protocol.GateRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        match request:
            case protocol.ServeNames():
                _serve(socketserver.ThreadingUDPServer, DNS_PORT, self._deny)
            case protocol.ListLookups():
                return sorted(self._lookups.copy())
            case protocol.Knock(address, ports):
                return any(_is_open(address, port) for port in ports)
            case protocol.Relay(host, ports):
                address = _resolve(host)
                for port in ports:
                    _serve(_TcpServer, port, partial(_pass_on, address, port))
            case protocol.Forward(port, service, service_port):
                _serve(_TcpServer, port, partial(_pass_on, service, service_port), host=LOOPBACK)
            case protocol.StoreFile(path, content):
                _store(Path(protocol.HOME, path), content)
            case protocol.NoteCallers(ports):
                for port in ports:
                    _serve(_TcpServer, port, self._note_caller)
            case protocol.ListCallers(within_s):
                since = time.monotonic() - within_s
                return sorted(name for name, at in self._called_at.copy().items() if at > since)
        return None

    def _note_caller(self, _: socket.socket, client: tuple[str, int], __: object) -> None:
        self._called_at[_container_at(client[0])] = time.monotonic()

    def _deny(
        self, request: tuple[bytes, socket.socket], client: tuple[str, int], _: object
    ) -> None:
        """The caller is named before it gets its answer, since that may make it exit."""
        query, server = request
        if (question := read_question(query)) is None:
            return
        if not question.is_reverse and len(self._lookups) < MAX_LOOKUPS:
            self._lookups.add(protocol.Lookup(_container_at(client[0]), question.name))
        server.sendto(question.denial, client)


def _serve(
    kind: type[socketserver.ThreadingTCPServer | socketserver.ThreadingUDPServer],
    port: int,
    handle: Callable[..., Any],
    *,
    host: str = "",
) -> None:
    server = kind((host, port), handle)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()


def _store(file: Path, content: bytes) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content)
    file.chmod(0o755)


def _container_at(address: str) -> str:
    """The engine's name server answers with `CONTAINER.NETWORK`."""
    try:
        return socket.gethostbyaddr(address)[0].rpartition(".")[0]
    except OSError:
        return address


def _is_open(address: str, port: int) -> bool:
    with suppress(OSError), socket.create_connection((address, port), KNOCK_TIMEOUT_S):
        return True
    return False


def _resolve(host: str) -> str:
    """Once the relay is in the copy's networks, the name leads to the relay itself."""
    try:
        return socket.gethostbyname(host)
    except OSError as error:
        raise DiskError(f"its address cannot be found ({error.strerror})") from None


def _pass_on(address: str, port: int, client: socket.socket, *_: object) -> None:
    with suppress(OSError), socket.create_connection((address, port), CONNECT_TIMEOUT_S) as host:
        host.settimeout(None)
        for end in (host, client):  # or a message in two parts would wait for an acknowledgement
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        replies = threading.Thread(target=_copy, args=(host, client), daemon=True)
        replies.start()
        _copy(client, host)
        replies.join()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(CHUNK_BYTES):
            sink.sendall(data)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


def main() -> None:
    """Answer each request on standard input."""
    serve(msgspec.json.Decoder(protocol.GateRequest), GateAgent().perform)


if __name__ == "__main__":
    main()
