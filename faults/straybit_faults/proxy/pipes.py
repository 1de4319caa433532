"""A pool of pipes for splice; one direction of a connection uses a pipe until it is empty."""

from __future__ import annotations

import fcntl
import os
import sys

CAN_SPLICE = sys.platform == "linux"

MOST = 64
"""Maximum number of pipes.

Each uses 1 MiB of kernel memory when full; unprivileged users get no more of that size.
"""

_SIZE = 1_048_576
_DEFAULT_SIZE = 65_536


class Pipe:
    """A pipe and the number of bytes in it."""

    __slots__ = ("filled", "reader", "size", "writer")

    def __init__(self) -> None:
        self.reader, self.writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self.filled = 0
        try:
            self.size = fcntl.fcntl(self.writer, fcntl.F_SETPIPE_SZ, _SIZE)
        except OSError:  # the user's pipes already hold `pipe-user-pages-soft`
            self.size = _DEFAULT_SIZE

    def close(self) -> None:
        """Close both descriptors and discard the contents."""
        os.close(self.reader)
        os.close(self.writer)


class PipePool:
    """A pool of at most `MOST` pipes."""

    def __init__(self) -> None:
        self.free: list[Pipe] = []
        self.made = 0

    def take(self) -> Pipe | None:
        """Return an empty pipe, or None if all are in use or no descriptor is left."""
        if self.free:
            return self.free.pop()
        if self.made >= MOST:
            return None
        try:
            pipe = Pipe()
        except OSError:
            return None
        self.made += 1
        return pipe

    def give(self, pipe: Pipe) -> None:
        """Return a pipe to the pool, or close it if a closed connection left data in it."""
        if pipe.filled:
            pipe.close()
            self.made -= 1
        else:
            self.free.append(pipe)

    def close(self) -> None:
        """Close all pipes."""
        while self.free:
            self.free.pop().close()
