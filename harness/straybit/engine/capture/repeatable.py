"""Send a captured request of HTTP/1 again, on a connection of its own."""

from __future__ import annotations

import socket
import time
from contextlib import suppress

from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.proxy.reader import ENDLESS, Reader, UnreadableError
from straybit_faults.wire import Message
from straybit_faults.wires import find_wire

_READ_SIZE = 65_536


def is_repeatable(request: CapturedMessage) -> bool:
    """Return whether all of a request was captured, and it needs nothing else of its connection."""
    if (request.wire, request.kind) != ("http1", "request") or not request.is_complete:
        return False
    if request.field("header.upgrade") or request.field("header.trailer"):
        return False
    body = request.field("body")
    return body is None or body.at + request.size_of(body) == len(request.data)


def repeat_request(request: CapturedMessage, sock: socket.socket, timeout_s: float) -> None:
    """Send a request, and wait for its whole reply, the end of the connection, or the timeout."""
    deadline = time.monotonic() + timeout_s
    data = _as_sent(request)
    wire = find_wire(request.wire)
    conversation = wire.open()
    conversation.up.read(data)  # the length of a reply depends on the method
    with suppress(OSError):  # a server may answer and close before it has read everything
        sock.settimeout(timeout_s)
        sock.sendall(data)
    with suppress(OSError, UnreadableError):
        _await_reply(sock, Reader(wire, conversation.down, 0), deadline)


def _as_sent(request: CapturedMessage) -> bytes:
    """Return the bytes of a request. A capture has a chunked body without its framing."""
    body = request.field("body")
    if body is None or request.field("header.transfer-encoding") is None:
        return request.data
    head, content = request.data[: body.at], request.data[body.at :]
    chunk = b"%x\r\n%s\r\n" % (len(content), content) if content else b""
    return head + chunk + b"0\r\n\r\n"


def _await_reply(sock: socket.socket, reader: Reader, deadline: float) -> None:
    received, end = 0, ENDLESS
    while received < end and (remaining_s := deadline - time.monotonic()) > 0:
        sock.settimeout(remaining_s)
        data = sock.recv(_READ_SIZE)
        if not data:
            return
        received += len(data)
        for _, parsed in reader.feed(memoryview(data)):
            if isinstance(parsed, Message):
                is_last = parsed.kind == "reply" and not parsed.open
            else:
                is_last = parsed.last
            if is_last:
                end = reader.at
