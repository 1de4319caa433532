"""Ask the kernel which TCP socket would receive a segment; see sock_diag(7).

Reading /proc/net/tcp would walk the connections of the whole machine each time.
"""

from __future__ import annotations

import errno
import os
import socket
import struct

from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.sockets import LISTENING, OPEN

_NETLINK_SOCK_DIAG = 4
_ERROR_MESSAGE, _BY_FAMILY_MESSAGE = 2, 20
_REQUEST_FLAG = 1
_HEADER = struct.Struct("=IHH8x")  # length, type and flags
_ANY_STATE = _ANY_COOKIE = -1
_REPLY_BYTES = 4_096


def has_listener(envelope: Envelope) -> bool:
    """Return whether a socket listens at the destination. Raises OSError."""
    # No connection comes from port 0, so an earlier one cannot hide the listener.
    return _receiver_state(envelope._replace(source_port=0)) == LISTENING


def is_connected(envelope: Envelope) -> bool:
    """Return whether the destination has an open connection with the source. Raises OSError."""
    return _receiver_state(envelope) in OPEN


def _receiver_state(envelope: Envelope) -> str | None:
    """Return the state of the socket, written as in /proc/net/tcp; None if there is no socket."""
    local = socket.inet_pton(envelope.family, envelope.destination)
    remote = socket.inet_pton(envelope.family, envelope.source)
    request = struct.pack("=BB2xi", envelope.family, socket.IPPROTO_TCP, _ANY_STATE)
    request += struct.pack("!HH16s16s", envelope.port, envelope.source_port, local, remote)
    request += struct.pack("=Iq", envelope.interface, _ANY_COOKIE)
    header = _HEADER.pack(_HEADER.size + len(request), _BY_FAMILY_MESSAGE, _REQUEST_FLAG)
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG) as sock:
        sock.send(header + request)
        reply = sock.recv(_REPLY_BYTES, socket.MSG_DONTWAIT)  # the kernel replies during `send`

    _, kind, _ = _HEADER.unpack_from(reply)
    if kind != _ERROR_MESSAGE:
        (state,) = struct.unpack_from("xB", reply, _HEADER.size)
        return f"{state:02X}"
    (status,) = struct.unpack_from("=i", reply, _HEADER.size)
    if -status != errno.ENOENT:
        raise OSError(-status, os.strerror(-status))
    return None
