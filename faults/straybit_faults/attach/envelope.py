"""IP and UDP headers (RFC 768, 791 and 8200); pure."""

from __future__ import annotations

import socket
import struct
from typing import NamedTuple

_UDP_HEADER = struct.Struct("!4H")
_IPV6_HEADER_BYTES = 40
_IPV6_EXTENSIONS = (0, 43, 60)  # hop-by-hop options, routing, destination options


class Envelope(NamedTuple):
    """Where a packet comes from and goes to. `interface` is the index of the incoming one."""

    source: str
    source_port: int
    destination: str
    port: int
    interface: int = 0
    hop_limit: int = 64
    traffic_class: int = 0

    @property
    def is_ipv6(self) -> bool:
        """Whether the addresses are those of IPv6."""
        return ":" in self.source

    @property
    def family(self) -> socket.AddressFamily:
        """The address family."""
        return socket.AF_INET6 if self.is_ipv6 else socket.AF_INET

    @property
    def ends(self) -> tuple[bytes, int, int]:
        """What identifies one direction of a connection."""
        return self._addresses(), self.source_port, self.port

    def for_reply(self) -> Envelope:
        """Return the envelope for the opposite direction."""
        return Envelope(self.destination, self.port, self.source, self.source_port, self.interface)

    def wrap(self, payload: bytes) -> bytes:
        """Return a datagram for a raw socket."""
        length = _UDP_HEADER.size + len(payload)
        unsealed = _UDP_HEADER.pack(self.source_port, self.port, length, 0)
        checksum = self.checksum(socket.IPPROTO_UDP, unsealed + payload)
        udp_header = _UDP_HEADER.pack(self.source_port, self.port, length, checksum)
        return self.ip_packet(socket.IPPROTO_UDP, udp_header + payload)

    def checksum(self, protocol: int, content: bytes) -> int:
        """Return the checksum for a datagram or segment in which that field is 0."""
        pseudo_header = self._addresses() + struct.pack("!HH", protocol, len(content))
        return _checksum(pseudo_header + content)

    def ip_packet(self, protocol: int, content: bytes) -> bytes:
        """Return a packet for a raw socket, which fills in the length and checksum of IPv4."""
        if self.is_ipv6:
            first_word = 6 << 28 | self.traffic_class << 20
            start = struct.pack("!IHBB", first_word, len(content), protocol, self.hop_limit)
        else:
            start = struct.pack("!BB6xBB2x", 0x45, self.traffic_class, self.hop_limit, protocol)
        return start + self._addresses() + content

    def _addresses(self) -> bytes:
        source = socket.inet_pton(self.family, self.source)
        return source + socket.inet_pton(self.family, self.destination)


def unwrap(packet: bytes, interface: int) -> tuple[Envelope, bytes]:
    """Return the envelope and the payload of a datagram. Raises struct.error if it is too short."""
    envelope, content = split_packet(packet, interface)
    _, _, length, _ = _UDP_HEADER.unpack_from(content)
    return envelope, content[_UDP_HEADER.size : length]


def split_packet(packet: bytes, interface: int) -> tuple[Envelope, bytes]:
    """Return the envelope of a packet, and all that follows the IP headers. Raises struct.error."""
    if packet[0] >> 4 == 6:
        family = socket.AF_INET6
        first_word, hop_limit, source, destination = struct.unpack_from("!I3xB16s16s", packet)
        traffic_class = first_word >> 20 & 0xFF
        start = _ipv6_headers_size(packet)
    else:
        family = socket.AF_INET
        traffic_class, hop_limit, source, destination = struct.unpack_from("!xB6xB3x4s4s", packet)
        start = 4 * (packet[0] & 0x0F)
    source_port, port = struct.unpack_from("!HH", packet, start)
    envelope = Envelope(
        source=socket.inet_ntop(family, source),
        source_port=source_port,
        destination=socket.inet_ntop(family, destination),
        port=port,
        interface=interface,
        hop_limit=hop_limit,
        traffic_class=traffic_class,
    )
    return envelope, packet[start:]


def _ipv6_headers_size(packet: bytes) -> int:
    size = _IPV6_HEADER_BYTES
    (next_header,) = struct.unpack_from("6xB", packet)
    while next_header in _IPV6_EXTENSIONS:
        next_header, extra_units = struct.unpack_from("BB", packet, size)
        size += 8 * (1 + extra_units)
    return size


def _checksum(data: bytes) -> int:
    """Return the checksum of RFC 1071, but never 0. Its sum of words is a remainder of 0xFFFF."""
    padded = data + bytes(len(data) % 2)
    return 0xFFFF - int.from_bytes(padded) % 0xFFFF
