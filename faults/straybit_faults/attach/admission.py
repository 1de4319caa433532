"""Decide for each incoming connection whether it goes to the relay or is refused.

Theory of operation.
A closed port must refuse connections, and an open one must never be reached directly, however
recently it was opened. nftables' `socket` match can tell them apart, but small kernels lack it.

So a rule logs the SYN of each new connection, and drops it. The sidecar asks the kernel whether
a socket listens there, and sends the SYN again over loopback with one of two marks. Rules translate
its port to that of the relay, or to one on which nothing ever listens. Connection tracking does
the same for the rest of the connection. If a SYN is lost on the way, its caller repeats it.
"""

from __future__ import annotations

import socket
import struct
from contextlib import suppress

from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.lookup import has_listener
from straybit_faults.attach.nflog import LogGroup, receive_log, subscribe
from straybit_faults.attach.rules import REFUSE_MARK, RELAY_MARK
from straybit_faults.attach.segments import parse_segment


class SynGate:
    """Call `admit` whenever `log` is readable. Raises OSError if the kernel lacks something."""

    def __init__(self, relay: socket.socket) -> None:
        if not has_listener(Envelope("127.0.0.1", 0, "127.0.0.1", relay.getsockname()[1])):
            raise OSError("the kernel cannot look up sockets (CONFIG_INET_TCP_DIAG)")
        self.log = subscribe(LogGroup.OPENING)
        self._reservation = socket.socket(relay.family)
        self._reservation.bind(("", 0))
        self.closed_port: int = self._reservation.getsockname()[1]

    def admit(self) -> None:
        """Pass the next SYN on."""
        for packet in receive_log(self.log):
            with suppress(OSError, struct.error):
                syn = parse_segment(packet.data, packet.interface)
                syn.send(RELAY_MARK if has_listener(syn.envelope) else REFUSE_MARK)
