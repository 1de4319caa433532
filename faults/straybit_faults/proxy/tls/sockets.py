"""One TLS session on a non-blocking socket, with the methods that a stream needs.

OpenSSL works on buffers and never sees the socket. With `ssl.SSLSocket`, a half-close without
`close_notify` would break the other direction, and the size of the records would be unknown,
which a receipt needs.
"""

from __future__ import annotations

import errno
import socket
import ssl
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from straybit_faults.proxy.loop import Loop

PIECE_SIZE = 65_536
"""Number of bytes that are received, or encrypted, at once."""
MAX_MARKS = 256
"""Number of sent pieces that are remembered. Older ones count as delivered with a later one."""

_SHUTDOWN_RETRY_S = 0.02
_records = memoryview(bytearray(PIECE_SIZE))


class TlsSocket:
    """The plain side of a TLS session on `raw`, which its connection owns and closes.

    `wake` must cause another read. It is called if the end of the stream has arrived with data.
    """

    def __init__(
        self,
        raw: socket.SocketType,
        context: ssl.SSLContext,
        *,
        loop: Loop,
        wake: Callable[[], None],
        server_name: str | None = None,
    ) -> None:
        self.raw = raw
        self.incoming = ssl.MemoryBIO()
        self.outgoing = ssl.MemoryBIO()
        is_server = context.protocol is ssl.PROTOCOL_TLS_SERVER
        self.session = context.wrap_bio(self.incoming, self.outgoing, is_server, server_name)
        self.has_close_notify = False
        """Whether the peer has ended its half with the alert `close_notify`."""
        self._loop = loop
        self._wake = wake
        self._is_at_end = False
        self._error: OSError | None = None
        self._may_have_more = True  # whether OpenSSL may have bytes that were not returned yet
        self._set_aside = b""  # decrypted bytes; see `send_close_notify`
        self._unsent: bytes | memoryview = b""  # the rest of the records of one piece
        self._piece_size = 0  # the plain size of that piece
        self._plain_sent = 0
        self._raw_sent = 0
        self._marks: deque[tuple[int, int]] = deque(maxlen=MAX_MARKS)

    def fileno(self) -> int:
        """Return the descriptor of the socket."""
        return self.raw.fileno()

    # -- receiving ---------------------------------------------------------------------------------

    def recv_into(self, buffer: memoryview, size: int = 0, flags: int = 0, /) -> int:
        """Read like a socket: fewer bytes than fit mean that no more have arrived."""
        assert not size
        assert not flags
        count = self._take_set_aside(buffer) if self._set_aside else 0
        room = len(buffer)
        is_drained = False
        while count < room and not self._is_at_end:
            try:
                if self._may_have_more:
                    count += self._decrypt_into(buffer[count:])
                elif is_drained and count:
                    break
                else:
                    is_drained = self._receive() < PIECE_SIZE
            except BlockingIOError:
                break
            except OSError as error:
                self._is_at_end = True
                self._error = error

        if count:
            if self._is_at_end:
                self._wake()
            return count
        if self._error is not None:
            raise self._error
        if not self._is_at_end:
            raise BlockingIOError
        return 0

    def _receive(self) -> int:
        count = self.raw.recv_into(_records)
        self.incoming.write(_records[:count])
        self._may_have_more = True
        self._is_at_end = not count
        return count

    def _decrypt_into(self, buffer: memoryview) -> int:
        """Decrypt at most one record, and return the number of plain bytes."""
        room = len(buffer)
        try:
            count: int = self.session.read(room, buffer)  # type: ignore[assignment]  # with a buffer, it returns a count
        except ssl.SSLWantReadError:
            self._may_have_more = False
            return 0
        except ssl.SSLZeroReturnError:
            count = 0
        except ssl.SSLError as error:  # an alert, or a damaged record
            raise ConnectionResetError(errno.ECONNRESET, error.reason) from error
        if not count:
            self.has_close_notify = self._is_at_end = True
        self._may_have_more = count == room or self.incoming.pending > 0
        return count

    def _take_set_aside(self, buffer: memoryview) -> int:
        data = self._set_aside[: len(buffer)]
        self._set_aside = self._set_aside[len(data) :]
        buffer[: len(data)] = data
        return len(data)

    # -- sending -----------------------------------------------------------------------------------

    def send(self, data: bytes | bytearray | memoryview, /) -> int:
        """Return the number of bytes whose records the kernel has accepted in full.

        The next call must begin with the other bytes, since some of them are encrypted already.
        """
        count = 0
        while count < len(data):
            if not self._piece_size:
                self._piece_size = self.session.write(data[count : count + PIECE_SIZE])
                self._unsent = self.outgoing.read()
            if not self._flush():
                break
            count += self._piece_size
            self._plain_sent += self._piece_size
            self._piece_size = 0
            self._marks.append((self._raw_sent, self._plain_sent))
        return count

    def _flush(self) -> bool:
        """Send the waiting records, and return whether the kernel has accepted all of them."""
        try:
            sent = self.raw.send(self._unsent)
        except BlockingIOError:
            return False
        self._raw_sent += sent
        if sent < len(self._unsent):
            self._unsent = memoryview(self._unsent)[sent:]
            return False
        self._unsent = b""
        return True

    def count_undelivered(self, unacknowledged: int) -> int:
        """Return how many sent bytes the peer may be unable to decrypt yet.

        `unacknowledged` is the number of bytes in the send queue of `raw`.
        """
        acknowledged = self._raw_sent - unacknowledged
        for raw_sent, plain_sent in reversed(self._marks):
            if raw_sent <= acknowledged:
                return self._plain_sent - plain_sent
        return self._plain_sent

    def send_close_notify(self) -> None:
        """Tell the peer that all data was sent. It may go on sending."""
        # `unwrap` also looks for the peer's alert, and breaks the session if it finds data.
        if pending := self.session.pending():
            self._set_aside += self.session.read(pending)
        records = self.incoming.read()
        with suppress(ssl.SSLError):
            self.session.unwrap()
        self.incoming.write(records)
        self._unsent = self.outgoing.read()
        with suppress(OSError):  # the peer need not wait for it
            self._flush()

    def shutdown(self, how: int, /) -> None:
        """Close the sending half, as soon as the socket has had room for `close_notify`."""
        if self._unsent and not self._flush():
            self._loop.at(time.monotonic() + _SHUTDOWN_RETRY_S, lambda: self._retry_shutdown(how))
            return
        self.raw.shutdown(how)
        self._raw_sent += 1  # the send queue counts FIN as a byte

    def _retry_shutdown(self, how: int) -> None:
        with suppress(OSError):  # the connection was closed meanwhile
            self.shutdown(how)
