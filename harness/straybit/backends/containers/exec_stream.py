"""The input and output of a process that `docker exec` has started."""

from __future__ import annotations

import io
import socket
import struct
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from straybit.backends.containers.engine import API_TIMEOUT_S, Engine

POLL_INTERVAL_S = 0.05
"""How long a read waits for output, so that its caller can give up in between."""
MAX_READ_BYTES = 1 << 16

_FRAME_HEADER = struct.Struct(">B3xI")
"""The engine puts the number of the stream and a length before each piece of output."""
_STANDARD_ERROR = 2


class ExecStream:
    """Starts a process in a container. For one thread at a time. Raises EngineError.

    The SDK's own reader has no time limit, so this class reads from its socket.
    """

    def __init__(
        self,
        engine: Engine,
        container_id: str,
        words: Sequence[str],
        *,
        environment: Mapping[str, str],
        has_input: bool = False,
        separates_errors: bool = False,
    ) -> None:
        self._separates_errors = separates_errors
        self.errors = b""
        """With `separates_errors`, the end of the standard error, which `read` then leaves out."""
        self._engine = engine
        self._id = engine.ask(
            lambda api: api.exec_create(
                container_id, list(words), stdin=has_input, environment=dict(environment)
            ),
            "it cannot be started",
        )["Id"]
        connection: Any = engine.ask(
            lambda api: api.exec_start(self._id, socket=True), "it cannot be started"
        )
        self._response = connection._response
        # The SDK returns a socket for TLS, and otherwise a file that wraps one.
        self._socket: socket.socket = getattr(connection, "_sock", connection)
        self._frames = bytearray(self._read_buffered())
        self.has_ended = False
        """Whether all output has been read."""

    def _read_buffered(self) -> bytes:
        """Return the output that the HTTP client has read together with the headers."""
        reader = self._response.raw._fp.fp
        if isinstance(reader, io.BufferedReader):
            self._socket.settimeout(0)
            with suppress(OSError):  # with TLS, it is an error if there is none
                return reader.read1()
        return b""

    def write(self, data: bytes) -> None:
        """Send input. If the process has exited, `read` finds that out."""
        with suppress(OSError):
            self._socket.settimeout(API_TIMEOUT_S)
            self._socket.sendall(data)

    def read(self) -> bytes:
        """Return more of standard output and standard error, or nothing after a short wait."""
        try:
            self._socket.settimeout(POLL_INTERVAL_S)
            data = self._socket.recv(MAX_READ_BYTES)
        except TimeoutError:
            pass
        except OSError:
            self.has_ended = True
        else:
            self._frames += data
            self.has_ended = not data
        return self._take_whole_frames()

    def _take_whole_frames(self) -> bytes:
        output = bytearray()
        while len(self._frames) >= _FRAME_HEADER.size:
            number, length = _FRAME_HEADER.unpack_from(self._frames)
            end = _FRAME_HEADER.size + length
            if len(self._frames) < end:
                break
            piece = self._frames[_FRAME_HEADER.size : end]
            if self._separates_errors and number == _STANDARD_ERROR:
                self.errors = (self.errors + piece)[-MAX_READ_BYTES:]
            else:
                output += piece
            del self._frames[:end]
        return bytes(output)

    def exit_code(self) -> int | None:
        """Return the exit code, or None if the process is still running, or has not started."""
        details = self._engine.ask(lambda api: api.exec_inspect(self._id), "it has no exit code")
        exit_code: int | None = details["ExitCode"]
        return None if details["Running"] else exit_code

    def close(self) -> None:
        """Disconnect. This ends the input of the process, but does not kill it."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)  # a forked process may share the socket
        self._response.close()
        self._socket.close()
