"""`error_reply`: answers a request with an HTTP error, or replaces a reply with one."""

from __future__ import annotations

from http.client import responses
from typing import Annotated

import msgspec

from straybit_faults.toxics.interruption import Interruption
from straybit_faults.wire import Direction, Message

_KINDS = {"http1": ("request", "reply"), "http2": ("headers",)}

_GRPC_CODES = {400: 13, 401: 16, 403: 7, 404: 12, 429: 8, 502: 14, 503: 14, 504: 14}
"""gRPC's code for an HTTP status; 429 is RESOURCE_EXHAUSTED, as a rate limiter reports it."""
_GRPC_UNKNOWN = 2

_HEADERS, _SETTINGS, _GOAWAY = 1, 4, 7  # types of frames (RFC 9113, section 6)
_END_STREAM, _END_HEADERS = 0x01, 0x04
_GRACEFUL = b"\x7f\xff\xff\xff" + bytes(4)
"""The content of a GOAWAY that reports no error, and that any stream may have been processed."""


def can_reply_with_error(wire: str, kind: str) -> bool:
    """Return whether the toxic can be aimed at this kind of message."""
    return kind in _KINDS.get(wire, ())


class ErrorReply(Interruption, kw_only=True, omit_defaults=True):
    """The caller gets an empty reply with `status`, and the connection is closed.

    A gRPC call gets the corresponding `grpc-status` instead.
    """

    status: Annotated[int, msgspec.Meta(ge=400, le=599)] = 503

    def check(self, direction: Direction) -> None:
        """Raise ValueError unless the toxic is aimed at a request or a reply of HTTP."""
        super().check(direction)
        kinds = _KINDS.get(self.wire or "")
        if kinds is None:
            raise ValueError(
                f"error_reply needs the wire http1 or http2; for {self.wire}, use disconnect"
            )
        if self.message not in kinds:
            raise ValueError(
                f"aim error_reply at {' or '.join(kinds)} of {self.wire}, not at {self.message}"
            )

    def build_reply(self, message: Message, head: bytes, *, is_first: bool) -> bytes:
        """Return the error for `message`, whose first bytes are `head`.

        `is_first` says that the caller has not received anything on this connection.
        """
        reason = responses.get(self.status, "Error")
        if self.wire == "http1":
            headers = "Content-Length: 0\r\nConnection: close\r\n"
            return f"HTTP/1.1 {self.status} {reason}\r\n{headers}\r\n".encode()

        block = b""
        for name, value in self._http2_headers(message, reason).items():
            # A literal without indexing leaves the HPACK table alone (RFC 7541, 6.2.2).
            block += b"\0%c%s%c%s" % (len(name), name.encode(), len(value), value.encode())
        # Like `Connection: close`, GOAWAY keeps a quick retry off the closing connection.
        reply = _frame(_GOAWAY, 0, bytes(4), _GRACEFUL)
        reply += _frame(_HEADERS, _END_STREAM | _END_HEADERS, head[5:9], block)
        if is_first:  # a server must begin with its settings (RFC 9113, 3.4)
            return _frame(_SETTINGS, 0, bytes(4), b"") + reply
        return reply

    def check_message(self, message: Message, direction: Direction) -> None:
        """Raise ValueError if it is too late for an error at this message."""
        if message.is_trailer and (direction is Direction.UP or not _is_grpc(message)):
            raise ValueError("these headers are trailers, which cannot carry a status")

    def _http2_headers(self, message: Message, reason: str) -> dict[str, str]:
        if not _is_grpc(message):
            return {":status": str(self.status)}
        code = _GRPC_CODES.get(self.status, _GRPC_UNKNOWN)
        trailers = {"grpc-status": str(code), "grpc-message": reason}
        if message.is_trailer:
            return trailers
        return {":status": "200", "content-type": "application/grpc", **trailers}


def _is_grpc(message: Message) -> bool:
    """Return whether a frame belongs to a gRPC call, whose identity has no method."""
    return (message.identity or "").startswith("/")


def _frame(kind: int, flags: int, stream: bytes, content: bytes) -> bytes:
    return len(content).to_bytes(3) + bytes((kind, flags)) + stream + content
