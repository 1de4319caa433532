"""The wire `tls`: the records of TLS 1.0 to 1.3 (RFC 8446, 5.1).

Their content is encrypted after the first few.
"""

from __future__ import annotations

from straybit_faults.about import ProtocolInfo
from straybit_faults.wire import FieldClass
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number

RECORDS = Frames(
    first=b"\x14\x15\x16\x17\x18",
    length_at=3,
    length_size=2,
    length_adds=5,
    largest=5 + 16_384 + 2_048,  # RFC 5246, 6.2.3
    parts=(
        number("type", 1, FieldClass.TYPE),
        number("version", 2, FieldClass.PROTOCOL),
        number("length", 2, FieldClass.LENGTH),
        Part("fragment"),
    ),
    kinds=Kinds(
        0,
        {b"\x14": Kind("change_cipher_spec"), b"\x15": Kind("alert"), b"\x16": Kind("handshake")},
        other=Kind("application_data"),
    ),
)

OPAQUE = frozenset({"application_data"})
"""Kinds of messages whose content is encrypted."""

SETUP = frozenset({"handshake", "change_cipher_spec", "ssl_request"})
"""Kinds of messages that begin encryption, also within other protocols."""


WIRE = Framed(
    "tls",
    RECORDS,
    opening=rb"\x16\x03[\x00-\x04]..\x01",
    setup=SETUP,
    about=ProtocolInfo(
        error=lambda message: "alert" if message.kind == "alert" else "", opaque=OPAQUE
    ),
)
