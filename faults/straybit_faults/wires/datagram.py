"""The wire `datagram`, for UDP links.

Each datagram is one message with a single field, which holds all its bytes.
"""

from __future__ import annotations

from straybit_faults.wire import BaseParser, Conversation, Field, Message
from straybit_faults.wires.raw import RawWire


class DatagramParser(BaseParser):
    """One direction; each call receives exactly one datagram."""

    def read(self, data: bytes) -> Message:
        """Return the datagram."""
        return Message("datagram", len(data), (Field("payload", 0, len(data)),))


WIRE = RawWire(
    "datagram", {"datagram": None}, lambda: Conversation(DatagramParser(), DatagramParser())
)
