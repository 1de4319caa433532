"""Many TCP connections over one pair of pipes. Both ends of a tunnel run this module.

The far end gets it as `python3 -c`, so it may import only the standard library.

Theory of operation.
The near end accepts a connection, numbers it, and sends OPEN. The far end connects to that address.
From then on, both ends do the same: bytes become DATA, a half-close END, and a reset RESET.
A connection that the far end cannot make is reset, since the near end has already accepted it.
Each connection has its own window, so a client that does not read delays no other.
"""

from __future__ import annotations

import asyncio
import itertools
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress
from enum import IntEnum
from functools import partial
from typing import IO

CHUNK_BYTES = 32 * 1024
WINDOW_CHUNKS = 32
"""How many chunks of one connection may be on their way."""
CHUNKS_PER_CREDIT = WINDOW_CHUNKS // 2
DRAIN_TIMEOUT_S = 2.0
"""How long a reset waits for the bytes before it to be read."""

_HEADER = struct.Struct("!BQH")  # kind, number of the connection, length of the data
_RESET_ON_CLOSE = struct.pack("ii", 1, 0)


class _Kind(IntEnum):
    OPEN = 1
    DATA = 2
    CREDIT = 3
    END = 4
    RESET = 5
    PING = 6
    PONG = 7


def reset(sock: socket.socket) -> None:
    """Close a connection so that its peer gets an error, and not the end of the stream."""
    with sock, suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)


class _Channel:
    """One end of a connection. If there is an `address`, it connects `sock` first."""

    def __init__(
        self,
        sock: socket.socket,
        send: Callable[[_Kind, bytes], None],
        address: tuple[str, int] | None,
    ) -> None:
        self._sock = sock
        self._send = send
        self._loop = asyncio.get_running_loop()
        self._window = asyncio.Semaphore(WINDOW_CHUNKS)
        self._chunks: asyncio.Queue[bytes] = asyncio.Queue()  # limited by the other end's window
        self._write_error: OSError | None = None
        self._resetting: asyncio.Task[None] | None = None
        self.task = asyncio.create_task(self._run(address))
        self.task.add_done_callback(lambda _: reset(sock))  # unless it was closed in order

    def receive(self, kind: _Kind, data: bytes) -> None:
        if kind is _Kind.CREDIT:
            for _ in range(CHUNKS_PER_CREDIT):
                self._window.release()
        elif kind is _Kind.RESET:
            self._resetting = asyncio.create_task(self._drain_and_reset())
        else:
            self._chunks.put_nowait(data)  # END has none

    async def _drain_and_reset(self) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._chunks.join(), DRAIN_TIMEOUT_S)
        self.task.cancel()

    async def _run(self, address: tuple[str, int] | None) -> None:
        try:
            self._sock.setblocking(False)
            self._sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if address is not None:
                await self._loop.sock_connect(self._sock, address)
            async with asyncio.TaskGroup() as directions:
                reading = directions.create_task(self._read())
                directions.create_task(self._write(reading))
            self._sock.close()
        except* OSError:
            self._send(_Kind.RESET, b"")

    async def _read(self) -> None:
        while data := await self._loop.sock_recv(self._sock, CHUNK_BYTES):
            await self._window.acquire()
            self._send(_Kind.DATA, data)
        # The kernel reports a reset only once. If `_write` got it, this is no orderly end.
        await asyncio.sleep(0)
        if not isinstance(self._write_error, ConnectionResetError):
            self._send(_Kind.END, b"")

    async def _write(self, reading: asyncio.Task[None]) -> None:
        written = 0
        try:
            while data := await self._chunks.get():
                await self._loop.sock_sendall(self._sock, data)
                self._chunks.task_done()
                written += 1
                if written % CHUNKS_PER_CREDIT == 0:
                    self._send(_Kind.CREDIT, b"")
            self._sock.shutdown(socket.SHUT_WR)
            self._chunks.task_done()
        except OSError as error:
            self._write_error = error
            # A server may reject an upload before it has read all of it. Pass that reply on.
            await asyncio.wait([reading], timeout=DRAIN_TIMEOUT_S)
            raise


class Multiplexer:
    """One end of a tunnel. Only the far end connects to addresses that the other one names."""

    def __init__(self, *, is_far_end: bool) -> None:
        self._is_far_end = is_far_end
        self._channels: dict[int, _Channel] = {}
        self._numbers = itertools.count()
        self._reader = asyncio.StreamReader()

    async def open(self, incoming: IO[bytes], outgoing: IO[bytes]) -> None:
        """Take over the pipes from and to the other end."""
        loop = asyncio.get_running_loop()
        protocol = asyncio.StreamReaderProtocol(self._reader)
        self._incoming, _ = await loop.connect_read_pipe(lambda: protocol, incoming)
        self._outgoing, _ = await loop.connect_write_pipe(asyncio.Protocol, outgoing)

    async def serve(self, on_frame: Callable[[], None] = lambda: None) -> None:
        """Handle frames until the other end is gone. Raises OSError, and ValueError for garbage."""
        with suppress(asyncio.IncompleteReadError):
            while True:
                code, number, length = _HEADER.unpack(await self._reader.readexactly(_HEADER.size))
                self._handle(_Kind(code), number, await self._reader.readexactly(length))
                on_frame()

    def count_connections(self) -> int:
        """Return the number of open connections."""
        return len(self._channels)

    def carry(self, client: socket.socket, host: str, port: int) -> None:
        """Join an accepted connection to a numeric address at the far end."""
        number = next(self._numbers)
        self._send(number, _Kind.OPEN, f"{host} {port}".encode())
        self._add(number, client, None)

    def ping(self) -> None:
        """Ask the other end for a frame."""
        self._send(0, _Kind.PING, b"")

    def close(self) -> None:
        """Reset all connections, and close the pipes."""
        for channel in self._channels.values():
            channel.task.cancel()
        self._incoming.close()
        if not self._outgoing.is_closing():
            self._outgoing.abort()

    def _handle(self, kind: _Kind, number: int, data: bytes) -> None:
        if kind is _Kind.PING:
            self._send(0, _Kind.PONG, b"")
        elif kind is _Kind.OPEN:
            if not self._is_far_end:
                raise ValueError("the far end may not open connections")
            host, port = data.decode().split()
            family = socket.AF_INET6 if ":" in host else socket.AF_INET
            self._add(number, socket.socket(family), (host, int(port)))
        elif kind is not _Kind.PONG and number in self._channels:
            self._channels[number].receive(kind, data)

    def _add(self, number: int, sock: socket.socket, address: tuple[str, int] | None) -> None:
        channel = self._channels[number] = _Channel(sock, partial(self._send, number), address)
        channel.task.add_done_callback(lambda _: self._channels.pop(number))

    def _send(self, number: int, kind: _Kind, data: bytes) -> None:
        if not self._outgoing.is_closing():
            self._outgoing.write(_HEADER.pack(kind, number, len(data)) + data)


async def _run_far_end() -> None:
    far_end = Multiplexer(is_far_end=True)
    await far_end.open(sys.stdin.buffer, sys.stdout.buffer)
    await far_end.serve()


if __name__ == "__main__":
    asyncio.run(_run_far_end())
