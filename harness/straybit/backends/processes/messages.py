"""Messages between the harness and its fork server: one JSON document per line."""

from __future__ import annotations

from typing import Any

import msgspec


class Call(msgspec.Struct, frozen=True):
    """Call a method of the fork server with plain data. `id` identifies its reply, and the exit of a fork."""

    id: int
    method: str
    args: list[Any]


class ForkReply(msgspec.Struct, frozen=True, tag=True):
    """The result of a call, or why it failed. The first reply, to call 0, means that the fork server is ready."""

    id: int
    result: Any = None
    error: str = ""


class Exited(msgspec.Struct, frozen=True, tag=True):
    """The child of fork `id` has ended: its exit code, or minus the signal that killed it. `at` is monotonic time."""

    id: int
    status: int
    at: float
