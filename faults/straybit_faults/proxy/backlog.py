"""Put off reading a connection until a toxic needs to know its messages.

Most short connections end before that. Reading them would double the work of the proxy.
"""

from __future__ import annotations

from collections.abc import Callable

from straybit_faults.proxy.stream import TcpStream

MAX_BYTES = 16_384
"""Must be below `BUFFER`, because spliced bytes cannot be copied."""
MAX_READS = 16


class Backlog:
    """Copies of all that both directions have passed on so far, in order.

    `catch_up` is called once there are too many, and must call `replay`.
    """

    __slots__ = ("_catch_up", "_reads", "_size")

    def __init__(self, streams: tuple[TcpStream, TcpStream], catch_up: Callable[[], None]) -> None:
        self._reads: list[tuple[TcpStream, bytes]] = []
        self._size = 0
        self._catch_up = catch_up
        for stream in streams:
            stream.first = _Copier(stream, self)

    def add(self, stream: TcpStream, data: memoryview) -> None:
        """Keep bytes that a stream has passed on."""
        self._reads.append((stream, data.tobytes()))
        self._size += len(data)
        is_full = self._size > MAX_BYTES or len(self._reads) > MAX_READS
        if is_full and not stream.connection.closed:
            self._catch_up()

    def replay(self) -> None:
        """Show the bytes to the streams' editors, which must not have seen any."""
        for stream, data in self._reads:
            assert stream.editor is not None
            stream.editor.read_copy(data)


class _Copier:
    """The only stage of a stream that has a backlog."""

    __slots__ = ("_backlog", "_stream")

    def __init__(self, stream: TcpStream, backlog: Backlog) -> None:
        self._stream = stream
        self._backlog = backlog

    def push(self, data: memoryview) -> None:
        self._stream.push(data)
        self._backlog.add(self._stream, data)

    def end(self) -> None:
        self._stream.end()
