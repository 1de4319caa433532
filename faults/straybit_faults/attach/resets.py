"""Reset connections that belong to other programs in this network namespace.

Theory of operation.
`ss --kill` needs CONFIG_INET_DIAG_DESTROY, which small kernels lack. But every TCP accepts a reset
with the exact sequence number, and reveals that number when it gets an unexpected SYN: it replies
with a "challenge ACK" (RFC 5961, 4.2). A rule logs the reply, and the sidecar resets both ends.
Meanwhile another rule drops the peer's segments, so that the number stays valid.
"""

from __future__ import annotations

import select
import socket
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.lookup import is_connected
from straybit_faults.attach.nflog import LogGroup, receive_log, subscribe
from straybit_faults.attach.nftables import NFT_TABLE, NftTable
from straybit_faults.attach.segments import ACK, RST, SYN, TcpSegment, parse_segment
from straybit_faults.attach.sockets import OPEN, TcpSocket

MAX_RESET_AT_ONCE = 100
"""Limits the number of rules, and of replies that wait in the log."""
MAX_ROUNDS = 30
ROUND_S = 0.05
"""A socket sends one challenge ACK in 0.5 s at most, so all rounds together must take longer."""

_HEADER_BYTES = 256
_EMPTY_CHAINS = f"""
add chain {NFT_TABLE} reset_in {{ type filter hook input priority 320; }}
flush chain {NFT_TABLE} reset_in
add chain {NFT_TABLE} reset_out {{ type filter hook output priority -320; }}
flush chain {NFT_TABLE} reset_out
"""


def reset_connections(table: NftTable, sockets: Iterable[TcpSocket]) -> None:
    """Reset both ends of these connections. Raises OSError.

    A connection stays open if the container's own firewall drops the segments.
    """
    connections = [envelope for envelope in map(_incoming_envelope, sockets) if envelope]
    for start in range(0, len(connections), MAX_RESET_AT_ONCE):
        batch = connections[start : start + MAX_RESET_AT_ONCE]
        with subscribe(LogGroup.CLOSING) as log, _intercepted(table, batch):
            last_segments = _reset_local_ends(log, batch)
        if not last_segments and any(map(is_connected, batch)):
            return  # each further batch would use up its rounds, too
        for segment in last_segments:
            _reset_peer(segment)


def can_reset(table: NftTable) -> bool:
    """Return whether `reset_connections` works, by trying it on a connection of this process."""
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
    ):
        address, port = client.getsockname()
        connection = TcpSocket(address, port, address, server.getsockname()[1], OPEN[0])
        reset_connections(table, [connection])
        return client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) != 0


def _incoming_envelope(sock: TcpSocket) -> Envelope | None:
    """Return the envelope of segments from the peer; None if the connection has ended."""
    # A link-local socket is bound to an interface, which /proc/net/tcp6 does not name.
    for interface, _ in socket.if_nameindex():
        envelope = Envelope(sock.peer, sock.peer_port, sock.address, sock.port, interface)
        if is_connected(envelope):
            return envelope
    return None


@contextmanager
def _intercepted(table: NftTable, connections: list[Envelope]) -> Iterator[None]:
    """Drop what the peers send, and log what is sent to them."""
    log = f"log group {LogGroup.CLOSING} snaplen {_HEADER_BYTES}"
    commands = [_EMPTY_CHAINS]
    for incoming in connections:
        commands += [
            f"add rule {NFT_TABLE} reset_in iif != lo {_match(incoming)} drop",
            f"add rule {NFT_TABLE} reset_out {_match(incoming.for_reply())} {log}",
        ]
    table.run("\n".join(commands))
    try:
        yield
    finally:
        table.run(_EMPTY_CHAINS)


def _match(envelope: Envelope) -> str:
    family = "ip6" if envelope.is_ipv6 else "ip"
    addresses = f"{family} saddr {envelope.source} {family} daddr {envelope.destination}"
    return f"{addresses} tcp sport {envelope.source_port} tcp dport {envelope.port}"


def _reset_local_ends(log: socket.socket, connections: list[Envelope]) -> list[TcpSegment]:
    """Reset the sockets in this namespace. Return the last segment that each has sent."""
    remaining = {incoming.ends: incoming for incoming in connections}
    last_segments = {}
    for _ in range(MAX_ROUNDS):
        for incoming in remaining.values():
            # With ACK, it cannot open a new connection if the old one has just ended.
            _try_sending(TcpSegment(incoming, flags=SYN | ACK))
        for sent in _logged_segments(log):
            ends = sent.envelope.for_reply().ends
            if ends in remaining and sent.flags & ACK:
                incoming = remaining[ends]
                _try_sending(TcpSegment(incoming, sent.acknowledged, flags=RST))
                last_segments[ends] = sent._replace(envelope=incoming.for_reply())
        remaining = {ends: one for ends, one in remaining.items() if is_connected(one)}
        if not remaining:
            break
    return [segment for ends, segment in last_segments.items() if ends not in remaining]


def _logged_segments(log: socket.socket) -> Iterator[TcpSegment]:
    """Wait for the first segment, and yield all that are there. Each takes `ROUND_S` at most."""
    select.select([log], [], [], ROUND_S)
    deadline = time.monotonic() + ROUND_S
    while time.monotonic() < deadline and (packets := receive_log(log)):
        for packet in packets:
            yield parse_segment(packet.data, packet.interface)


def _reset_peer(last: TcpSegment) -> None:
    """Reset the other end of a connection whose local socket is gone."""
    # If data was under way, the peer expects another number. But it replies to a keep-alive probe,
    # and this kernel answers that reply with an exact reset.
    probe = TcpSegment(last.envelope, last.sequence - 1, last.acknowledged, flags=ACK)
    _try_sending(probe._replace(window=last.window))
    _try_sending(TcpSegment(last.envelope, last.sequence, flags=RST))


def _try_sending(segment: TcpSegment) -> None:
    with suppress(OSError):  # the route may be gone, or a firewall may drop it
        segment.send()
