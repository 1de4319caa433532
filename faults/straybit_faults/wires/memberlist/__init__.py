"""The wire `memberlist`: HashiCorp's gossip, as in Serf, Consul, Nomad, Alertmanager and Loki.

Probes and news travel in UDP packets, and whole states in TCP streams.
A packet is one `Message`, because its checksum covers all of it, and it is lost as a whole.
It has the kind of the first message in it; the others are its `passengers`.
"""

from __future__ import annotations

from collections.abc import Mapping

from straybit_faults.about import ProtocolInfo
from straybit_faults.wire import BaseWire, Conversation, Direction
from straybit_faults.wires.memberlist.contents import find_values
from straybit_faults.wires.memberlist.dskit import reseal_framed_packet
from straybit_faults.wires.memberlist.packets import PacketParser, is_packet, reseal_packet
from straybit_faults.wires.memberlist.schema import FIELDS, Declaration
from straybit_faults.wires.memberlist.streams import OPENING, StreamParser


class MemberlistWire(BaseWire):
    """See Wire."""

    name = "memberlist"
    kinds: Mapping[str, Direction | None] = dict.fromkeys(FIELDS)
    identity = "crc udp plain gossip-1"
    opening = OPENING
    about = ProtocolInfo(
        values=find_values,
        opaque=frozenset({"encrypted"}),
        usual=("ping", "ack"),
        readable="run the cluster without a gossip key",
        remedy="set a gossip key, with which every message is authenticated",
    )

    def open(self) -> Conversation:
        """Return a conversation for a TCP connection."""
        return Conversation(StreamParser(Direction.UP), StreamParser(Direction.DOWN))

    def open_datagram(self) -> Conversation:
        """Return a conversation for UDP."""
        return Conversation(PacketParser(), PacketParser())

    def recognises_datagram(self, data: bytes) -> bool:
        """Return whether `data` is a well-formed packet. An encrypted one looks like noise."""
        return is_packet(data)

    def reseal(self, message: bytearray) -> bool:
        """Recompute a packet's CRC, and dskit's MD5; return False if it has neither."""
        return reseal_framed_packet(message) or reseal_packet(message)

    def fields(self, kind: str) -> tuple[Declaration, ...]:
        """See Wire."""
        return FIELDS[kind]


WIRE = MemberlistWire()
