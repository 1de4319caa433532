"""A node's structured log: one JSON object per line."""

from __future__ import annotations

import contextlib
import os
import select
from typing import Any

import msgspec

from straybit_nodes import machine

_WAITING_MAX = 64 * 1024
"""Maximum number of bytes that wait to be written; further lines are dropped."""

_encode = msgspec.json.Encoder(enc_hook=str).encode


class NodeLog:
    """Lines `{"t", "service", "event", ...fields}`, appended to the file `path`.

    None means standard output.
    `t` is the machine's monotonic clock in seconds, which every node of a run shares.
    Only one thread may write.
    It never blocks: lines wait if the disk is full or nobody reads the output.
    """

    def __init__(self, service: str, path: str | None = None) -> None:
        self._service = service
        self._dropped = 0
        self._waiting = bytearray()
        self._output = select.poll()
        self._fd = (
            1
            if path is None
            else os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o644)
        )
        self._output.register(self._fd, select.POLLOUT)

    @property
    def lost(self) -> int:
        """Return how many lines could not be written so far; they are missing evidence."""
        return self._dropped + self._waiting.count(b"\n")

    def write(self, event: str, /, **fields: Any) -> None:  # noqa: ANN401 - any field that JSON can hold
        """Append one line about `event`, and any lines still waiting to be written."""
        if self._fd < 0:
            return
        line = (
            _encode({"t": machine.monotonic(), "service": self._service, "event": event, **fields})
            + b"\n"
        )
        if len(self._waiting) + len(line) > _WAITING_MAX:
            self._dropped += 1
        else:
            self._waiting += line
        with contextlib.suppress(OSError):
            while self._waiting and self._output.poll(0):
                del self._waiting[: os.write(self._fd, self._waiting[: select.PIPE_BUF])]

    def close(self) -> None:
        """Close the file; later lines are ignored."""
        if self._fd > 1:
            os.close(self._fd)
        self._fd = -1
