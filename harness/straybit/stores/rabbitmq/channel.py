"""A connection of AMQP 0-9-1 with one channel, on which every wait has a deadline.

pika encodes and decodes the frames. Its own connections are not used: the blocking one waits
without a limit, and for each confirmation in turn, and all of them log each fault as an error.
"""

from __future__ import annotations

import socket
import ssl
import time
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple, TypeVar

from pika import frame, spec
from pika.amqp_object import Method

from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.driver import ServerError, UnsupportedServerError

M = TypeVar("M", bound=Method)

HEARTBEAT_S = 30
"""Each side gives up after twice this much silence, which frees the messages of a lost consumer."""
CLOSE_TIMEOUT_S = 0.2
READ_BYTES = 256 * 1024

_CONNECTION, _CHANNEL = 0, 1
_CLIENT = {
    "product": "straybit",
    # Without these, the server drops a wrong login or a consumer, and does not say so.
    "capabilities": {"authentication_failure_close": True, "consumer_cancel_notify": True},
}


class ClosedError(ServerError):
    """The server has closed the channel or the connection with this reply `code`."""

    def __init__(self, code: int | None, text: str) -> None:
        super().__init__(text)
        self.code = code


class Delivery(NamedTuple):
    """A message. Its tag is only valid on the channel that has got it."""

    tag: int
    body: bytes


class Channel:
    """Each call takes at most `timeout_s`. After any error but a refusal, it can only be closed."""

    def __init__(self, sock: socket.socket, timeout_s: float, *, has_heartbeats: bool) -> None:
        self._heartbeat_s = HEARTBEAT_S if has_heartbeats else 0
        self._socket = sock
        self._timeout_s = timeout_s
        self._deadline = self._sent_at = self._received_at = time.monotonic()
        self._buffer = b""
        self._max_body_bytes = 0
        self._published = 0
        self._replies: deque[Method] = deque()
        self._deliveries: list[Delivery] = []
        self._incomplete: Delivery | None = None
        self._incomplete_size = 0
        self._is_open = False

    def log_in(self, user: str, password: str, *, vhost: str) -> None:
        """Open the connection, and the channel with publisher confirms."""
        self._start_timer(self._timeout_s)
        self._write(frame.ProtocolHeader().marshal())
        mechanisms = _text(self._expect(spec.Connection.Start).mechanisms).split()
        if "PLAIN" not in mechanisms:
            raise UnsupportedServerError(
                f"it needs a login with {' or '.join(mechanisms)}, and straybit only has PLAIN"
            )
        self._send(spec.Connection.StartOk(_CLIENT, "PLAIN", f"\0{user}\0{password}"), _CONNECTION)
        frame_bytes = self._expect(spec.Connection.Tune).frame_max or spec.FRAME_MAX_SIZE
        self._max_body_bytes = frame_bytes - spec.FRAME_HEADER_SIZE - spec.FRAME_END_SIZE
        self._send(spec.Connection.TuneOk(_CHANNEL, frame_bytes, self._heartbeat_s), _CONNECTION)
        self._send(spec.Connection.Open(vhost), _CONNECTION)
        self._expect(spec.Connection.OpenOk)
        self._is_open = True
        self._send(spec.Channel.Open())
        self._expect(spec.Channel.OpenOk)
        self._send(spec.Confirm.Select())
        self._expect(spec.Confirm.SelectOk)

    def call(self, request: Method, reply_type: type[M]) -> M:
        """Send a request, and return its reply."""
        self._start_timer(self._timeout_s)
        self._send(request)
        return self._expect(reply_type)

    def publish(self, queue: str, bodies: Sequence[bytes], *, is_persistent: bool) -> None:
        """Return when the queue has taken all messages. Raises RefusedError if it got none."""
        self._start_timer(self._timeout_s)
        request = spec.Basic.Publish(routing_key=queue, mandatory=True)
        properties = spec.BasicProperties(delivery_mode=2 if is_persistent else 1)
        frames: list[frame.Frame] = []
        for body in bodies:
            frames.append(frame.Method(_CHANNEL, request))
            frames.append(frame.Header(_CHANNEL, len(body), properties))
            for start in range(0, len(body), self._max_body_bytes):
                frames.append(frame.Body(_CHANNEL, body[start : start + self._max_body_bytes]))
        self._write(b"".join(part.marshal() for part in frames))
        first_tag = self._published + 1
        self._published += len(bodies)
        self._await_confirms(range(first_tag, self._published + 1))

    def _await_confirms(self, tags: range) -> None:
        """The server also confirms a message that has reached no queue, but returns it first."""
        pending = set(tags)
        returned = 0
        while pending:
            reply = self._expect(Method)
            if isinstance(reply, spec.Basic.Return):
                returned += 1
            elif not isinstance(reply, spec.Basic.Ack):
                raise OSError(f"a message got {reply.NAME} instead of a confirmation")
            elif reply.multiple:
                pending = {tag for tag in pending if tag > reply.delivery_tag}
            else:
                pending.discard(reply.delivery_tag)
        if returned:
            kind = RefusedError if returned == len(tags) else OSError
            raise kind(f"{returned} of {len(tags)} messages found no queue")

    def take_deliveries(self, wait_s: float) -> list[Delivery]:
        """Return the messages that have arrived, or wait for a first one."""
        until = time.monotonic() + wait_s
        while not self._deliveries and (left_s := until - time.monotonic()) > 0:
            self._read(left_s)
        deliveries, self._deliveries = self._deliveries, []
        return deliveries

    def acknowledge(self, tag: int) -> None:
        """Acknowledge all deliveries up to this one. The server does not reply."""
        self._start_timer(self._timeout_s)
        self._send(spec.Basic.Ack(tag, multiple=True))

    def keep_alive(self) -> None:
        """Take what has arrived, and exchange heartbeats. Raises OSError if the server is gone."""
        self._start_timer(self._timeout_s)
        while self._read(0):
            self._time_left_s()
        if not self._heartbeat_s:
            return
        now = time.monotonic()
        if now - self._received_at > 2 * HEARTBEAT_S:
            raise TimeoutError("the server sends no heartbeat")
        if now - self._sent_at > HEARTBEAT_S / 2:
            self._write(frame.Heartbeat().marshal())

    def close(self) -> None:
        """Tell the server, which would otherwise log a warning.

        The channel is closed first, so that the last acknowledgement still takes effect.
        """
        for number, scope in ((_CHANNEL, spec.Channel), (_CONNECTION, spec.Connection)):
            if not self._is_open:
                return
            self._start_timer(CLOSE_TIMEOUT_S)
            with suppress(OSError):
                self._send(scope.Close(spec.REPLY_SUCCESS, "", 0, 0), number)
                while not isinstance(self._expect(Method), scope.CloseOk):
                    pass

    # -- frames ------------------------------------------------------------------------------------

    def _start_timer(self, timeout_s: float) -> None:
        self._deadline = time.monotonic() + timeout_s

    def _time_left_s(self) -> float:
        left_s = self._deadline - time.monotonic()
        if left_s <= 0:
            raise TimeoutError("no reply in time")
        return left_s

    def _send(self, method: Method, channel: int = _CHANNEL) -> None:
        self._write(frame.Method(channel, method).marshal())

    def _write(self, data: bytes) -> None:
        try:
            self._socket.settimeout(self._time_left_s())
            self._socket.sendall(data)
        except OSError:
            self._is_open = False  # any further bytes could become the rest of a message
            raise
        self._sent_at = time.monotonic()

    def _expect(self, reply_type: type[M]) -> M:
        while not self._replies:
            self._read(self._time_left_s())
        reply = self._replies.popleft()
        if not isinstance(reply, reply_type):
            raise ConnectionError(f"expected {reply_type.NAME}, and got {reply.NAME}")
        return reply

    def _read(self, wait_s: float) -> bool:
        """Return whether any bytes have arrived."""
        self._socket.settimeout(wait_s)
        try:
            data = self._socket.recv(READ_BYTES)
        except (TimeoutError, BlockingIOError, ssl.SSLWantReadError):
            return False
        if not data:
            raise ConnectionError("the server has closed the connection")
        self._received_at = time.monotonic()
        self._buffer += data
        while True:
            size, decoded = frame.decode_frame(self._buffer)
            if decoded is None:
                return True
            self._buffer = self._buffer[size:]
            if isinstance(decoded, frame.Method):
                self._on_method(decoded.method)
            elif isinstance(decoded, frame.Header):
                self._incomplete_size = decoded.body_size
                self._on_content(b"")
            elif isinstance(decoded, frame.Body):
                self._on_content(decoded.fragment)

    def _on_method(self, method: Method) -> None:
        if isinstance(method, spec.Connection.Close | spec.Channel.Close):
            raise ClosedError(method.reply_code, _text(method.reply_text))
        if isinstance(method, spec.Basic.Cancel):
            raise ConnectionError("the server has cancelled the consumer")
        if isinstance(method, spec.Basic.Deliver):
            self._incomplete = Delivery(method.delivery_tag or 0, b"")
        else:
            self._replies.append(method)

    def _on_content(self, fragment: bytes) -> None:
        if self._incomplete is None:  # it belongs to a returned message
            return
        self._incomplete = Delivery(self._incomplete.tag, self._incomplete.body + fragment)
        if len(self._incomplete.body) >= self._incomplete_size:
            self._deliveries.append(self._incomplete)
            self._incomplete = None


def _text(value: str | bytes) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else value
