"""The messages between straybit and the hub, and how they are written to a pipe."""

from __future__ import annotations

from typing import IO, Any

import msgspec

_LENGTH_BYTES = 4


class HubCall(msgspec.Struct, frozen=True, tag=True):
    """A call of a sidecar's method, or of the hub's if `sidecar` is empty."""

    id: int
    sidecar: str
    method: str
    arguments: tuple[Any, ...] = ()


class HubReply(msgspec.Struct, frozen=True, tag=True):
    """The result of the call with this `id`, or the reason why it failed."""

    id: int
    result: Any = None
    error: str = ""


class Attached(msgspec.Struct, frozen=True, tag=True):
    """A sidecar has its rules in place, or has failed with `error`.

    `has_missed` means that the service may have accepted connections before.
    """

    sidecar: str
    has_missed: bool = False
    error: str = ""


class IncomingRoute(msgspec.Struct, frozen=True, tag=True):
    """Connections from the address `caller` to a port behind a sidecar.

    The hub sends a route whose link it does not know, and holds its connections until it is told.
    """

    sidecar: str
    caller: str
    port: int


class Lost(msgspec.Struct, frozen=True, tag=True):
    """A sidecar has exited without being told to. The hub then detaches all others, and exits."""

    sidecar: str


class SeenDatagrams(msgspec.Struct):
    """What samples show of the datagrams from one service to another.

    `kinds` has the kinds of messages of each wire.
    `passed_by` has the sorts of datagrams that toxics cannot reach; see `diversion.Treatment`.
    """

    sender: str
    receiver: str
    ports: set[int] = set()
    kinds: dict[str, set[str]] = {}
    passed_by: set[str] = set()


Frame = HubCall | HubReply | Attached | IncomingRoute | Lost
_DECODER: msgspec.msgpack.Decoder[Frame] = msgspec.msgpack.Decoder(Frame)


def write_frame(pipe: IO[bytes], frame: Frame) -> None:
    """Write one frame. Raises OSError."""
    data = msgspec.msgpack.encode(frame)
    pipe.write(len(data).to_bytes(_LENGTH_BYTES) + data)
    pipe.flush()


def read_frame(pipe: IO[bytes]) -> Frame | None:
    """Return the next frame, or None at the end of the pipe."""
    length = int.from_bytes(pipe.read(_LENGTH_BYTES))
    data = pipe.read(length)
    if not data or len(data) < length:
        return None
    return _DECODER.decode(data)
