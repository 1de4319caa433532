"""The connection between a sidecar and the hub: JSON objects with file descriptors."""

from __future__ import annotations

import json
import socket
from collections.abc import Mapping, Sequence
from typing import Any

HUB_SOCKET = "/dev/shm/straybit.sock"
MAX_PACKET = 196_608
"""Size limit in bytes; a little less than the kernel's default buffer."""
MAX_DESCRIPTORS = 8

LINGER_S = 0.2
"""How long the rules stay after the connections were closed, so that both ends learn of it."""

Packet = dict[str, Any]


def send_packet(sock: socket.socket, packet: Mapping[str, Any], fds: Sequence[int] = ()) -> None:
    """Send a packet, and copies of these descriptors. Raises OSError."""
    socket.send_fds(sock, [json.dumps(packet).encode()], fds)


def receive_packet(sock: socket.socket) -> tuple[Packet | None, list[int]]:
    """Return the next packet and its descriptors. The packet is None if the peer is gone."""
    try:
        data, fds, _, _ = socket.recv_fds(sock, MAX_PACKET, MAX_DESCRIPTORS)
    except ConnectionError:
        return None, []
    return (json.loads(data) if data else None), fds
