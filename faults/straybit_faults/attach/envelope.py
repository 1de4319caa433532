"""The IP and UDP headers of a datagram (RFC 768, 791 and 8200); pure."""

from __future__ import annotations

import socket
import struct
from typing import NamedTuple

_UDP_HEADER = struct.Struct("!4H")
_IPV6_HEADER_BYTES = 40


class Envelope(NamedTuple):
    """Where a datagram comes from and goes to. `interface` is the index of the incoming one."""

    source: str
    source_port: int
    destination: str
    port: int
    interface: int
    hop_limit: int
    traffic_class: int

    @property
    def is_ipv6(self) -> bool:
        """Whether the addresses are those of IPv6."""
        return ":" in self.source

    def wrap(self, payload: bytes) -> bytes:
        """Return a packet for a raw socket, which fills in the length and checksum of IPv4."""
        family = socket.AF_INET6 if self.is_ipv6 else socket.AF_INET
        addresses = socket.inet_pton(family, self.source) + socket.inet_pton(
            family, self.destination
        )
        length = _UDP_HEADER.size + len(payload)
        pseudo_header = addresses + struct.pack("!HH", socket.IPPROTO_UDP, length)
        unsealed = _UDP_HEADER.pack(self.source_port, self.port, length, 0)
        checksum = _checksum(pseudo_header + unsealed + payload)
        udp_header = _UDP_HEADER.pack(self.source_port, self.port, length, checksum)
        if self.is_ipv6:
            first_word = 6 << 28 | self.traffic_class << 20
            start = struct.pack("!IHBB", first_word, length, socket.IPPROTO_UDP, self.hop_limit)
        else:
            start = struct.pack(
                "!BB6xBB2x", 0x45, self.traffic_class, self.hop_limit, socket.IPPROTO_UDP
            )
        return start + addresses + udp_header + payload


def unwrap(packet: bytes, interface: int) -> tuple[Envelope, bytes]:
    """Return the envelope and the payload of a packet. Raises struct.error if it is too short."""
    if packet[0] >> 4 == 6:
        family = socket.AF_INET6
        first_word, hop_limit, source, destination = struct.unpack_from("!I3xB16s16s", packet)
        traffic_class = first_word >> 20 & 0xFF
        udp_start = _IPV6_HEADER_BYTES
    else:
        family = socket.AF_INET
        traffic_class, hop_limit, source, destination = struct.unpack_from("!xB6xB3x4s4s", packet)
        udp_start = 4 * (packet[0] & 0x0F)
    source_port, port, length, _ = _UDP_HEADER.unpack_from(packet, udp_start)
    envelope = Envelope(
        source=socket.inet_ntop(family, source),
        source_port=source_port,
        destination=socket.inet_ntop(family, destination),
        port=port,
        interface=interface,
        hop_limit=hop_limit,
        traffic_class=traffic_class,
    )
    return envelope, packet[udp_start + _UDP_HEADER.size : udp_start + length]


def _checksum(data: bytes) -> int:
    """Return the checksum of RFC 1071, but never 0. Its sum of words is a remainder of 0xFFFF."""
    padded = data + bytes(len(data) % 2)
    return 0xFFFF - int.from_bytes(padded) % 0xFFFF
