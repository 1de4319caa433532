"""TCP segments for a raw socket, and from the kernel's log (RFC 9293, 3.1)."""

from __future__ import annotations

import socket
import struct
from typing import NamedTuple

from straybit_faults.attach.envelope import Envelope, split_packet

SYN, RST, ACK = 0x02, 0x04, 0x10

_HEADER = struct.Struct("!HHIIBBHH2x")
_PLAIN_DATA_OFFSET = 5 << 4


class TcpSegment(NamedTuple):
    """One segment. `rest` has its options and data."""

    envelope: Envelope
    sequence: int = 0
    acknowledged: int = 0
    data_offset: int = _PLAIN_DATA_OFFSET
    flags: int = 0
    window: int = 0
    rest: bytes = b""

    def send(self, mark: int = 0) -> None:
        """Send it with a packet mark, to this namespace or to another host. Raises OSError."""
        envelope = self.envelope
        # A logged segment has no valid checksum if its sender left that to the hardware.
        checksum = envelope.checksum(socket.IPPROTO_TCP, self._pack(0))
        packet = envelope.ip_packet(socket.IPPROTO_TCP, self._pack(checksum))
        scope = (0, envelope.interface) if envelope.is_ipv6 else ()
        with socket.socket(envelope.family, socket.SOCK_RAW, socket.IPPROTO_RAW) as sock:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, mark)
            sock.sendto(packet, (envelope.destination, 0, *scope))

    def _pack(self, checksum: int) -> bytes:
        ports = (self.envelope.source_port, self.envelope.port)
        numbers = (self.sequence % 2**32, self.acknowledged)
        header = _HEADER.pack(*ports, *numbers, self.data_offset, self.flags, self.window, checksum)
        return header + self.rest


def parse_segment(packet: bytes, interface: int) -> TcpSegment:
    """Return the segment in an IP packet. Raises struct.error if it is too short."""
    envelope, content = split_packet(packet, interface)
    _, _, sequence, acknowledged, data_offset, flags, window, _ = _HEADER.unpack_from(content)
    rest = content[_HEADER.size :]
    return TcpSegment(envelope, sequence, acknowledged, data_offset, flags, window, rest)
