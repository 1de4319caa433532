"""The sidecar: `python -m straybit_faults.attach.sidecar NAME`; see the package.

It imports only the standard library, because connections pass it by until it has started.
"""

from __future__ import annotations

import os
import selectors
import signal
import socket
import struct
import sys
import threading
import time
from collections import Counter
from contextlib import suppress
from ipaddress import ip_address
from typing import Any

from straybit_faults.attach import sockets
from straybit_faults.attach.admission import SynGate
from straybit_faults.attach.cuts import CutRules, PacketCut
from straybit_faults.attach.diversion import DiversionRules, open_tap
from straybit_faults.attach.nftables import HostSet, NftTable
from straybit_faults.attach.packets import HUB_SOCKET, LINGER_S, Packet, receive_packet, send_packet
from straybit_faults.attach.resets import can_reset, reset_connections
from straybit_faults.attach.rules import RedirectRules

BACKLOG = 4_096
MAX_DESTINATIONS = 2_000
"""Number of addresses that fit into one packet."""

_ORIGINAL_DESTINATION = 80
"""The socket options SO_ORIGINAL_DST and IP6T_SO_ORIGINAL_DST."""


class Redirector:
    """Hands the incoming connections of this network namespace to the hub. Raises OSError."""

    def __init__(self, hub: socket.socket) -> None:
        self._hub = hub
        has_ipv6 = socket.has_dualstack_ipv6()
        family = socket.AF_INET6 if has_ipv6 else socket.AF_INET
        self._relay = socket.create_server(
            ("", 0), family=family, backlog=BACKLOG, dualstack_ipv6=has_ipv6
        )
        self._relay.setblocking(False)
        self._relay_port = self._relay.getsockname()[1]
        self.table = NftTable()
        self._gate = SynGate(self._relay)
        self.rules = RedirectRules(
            self.table, relay_port=self._relay_port, closed_port=self._gate.closed_port
        )
        self.cuts = CutRules(self.table)
        self.diversion = DiversionRules(self.table)

        # The relay has not called the service yet, so all that it has accepted came directly.
        before = [sock for sock in sockets.read_sockets() if sock.port != self._relay_port]
        self._direct = {sock.ends for sock in sockets.incoming(before)}
        self._earlier_destinations = [
            (sock.peer, sock.peer_port)
            for sock in sockets.outgoing(before)
            if sock.state in sockets.OPEN
        ]
        self.has_missed = sockets.count_accepted() > 0
        """Whether the service may have accepted a connection before the rules were in place."""

    def run(self) -> None:
        """Serve until the hub closes the connection."""
        with selectors.DefaultSelector() as selector:
            selector.register(self._gate.log, selectors.EVENT_READ, self._gate.admit)
            selector.register(self._relay, selectors.EVENT_READ, self._accept)
            selector.register(self._hub, selectors.EVENT_READ)
            while True:
                for key, _ in selector.select():
                    if key.fileobj is not self._hub:
                        key.data()
                        continue
                    call, _ = receive_packet(self._hub)
                    if call is None:
                        return
                    # A call may wait for a name server, which must not delay connections.
                    if call["method"] == "resolve":
                        threading.Thread(target=self._answer, args=[call], daemon=True).start()
                    else:
                        self._answer(call)

    def _accept(self) -> None:
        # The caller may have given up already. It then sees the connection closed.
        with suppress(OSError):
            client, peer = self._relay.accept()
            with client:
                self._hand_over(client, peer)

    def _hand_over(self, client: socket.socket, peer: tuple[Any, ...]) -> None:
        caller = peer[0].removeprefix("::ffff:").partition("%")[0]
        is_ipv6 = ":" in caller
        address, port = _original_destination(client, is_ipv6=is_ipv6)
        if port == self._relay_port:
            return
        with socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET) as service:
            service.setblocking(False)
            service.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, self.rules.mark_for(caller))
            # Not to 127.0.0.1, which many servers trust without a password.
            service.connect_ex((address, port, *peer[2:]) if is_ipv6 else (address, port))
            packet = {"kind": "connection", "caller": caller, "port": port}
            send_packet(self._hub, packet, [client.fileno(), service.fileno()])

    # -- calls -------------------------------------------------------------------------------------

    def _answer(self, call: Packet) -> None:
        reply = {"kind": "reply", "id": call["id"]}
        try:
            reply["result"] = getattr(self, f"_do_{call['method']}")(*call["arguments"])
        except OSError as error:
            reply["error"] = str(error)
        send_packet(self._hub, reply)

    def _do_listening(self) -> list[int]:
        """Return the service's ports."""
        return sorted(sockets.listening_ports(sockets.read_sockets()) - {self._relay_port})

    def _do_direct(self) -> list[tuple[str, int, int]]:
        """Return the open connections that bypass the hub, as caller, port and count."""
        counts = Counter((sock.peer, sock.port) for sock in self._direct_sockets())
        return [(caller, port, count) for (caller, port), count in counts.items()]

    def _do_translated(self) -> list[tuple[str, int]]:
        """Return the callers and ports that bypass the hub through the container's own NAT."""
        return sorted(self.rules.translated())[:MAX_DESTINATIONS]

    def _do_close_direct(self) -> None:
        """Close the connections that bypass the hub."""
        reset_connections(self.table, self._direct_sockets())

    def _do_can_close(self) -> bool:
        """Return whether connections can be closed."""
        return can_reset(self.table)

    def _do_disconnect(self, addresses: list[str]) -> None:
        """Close the connections to a container that has exited and can no longer do so."""
        connections = sockets.outgoing(sockets.read_sockets())
        reset_connections(self.table, [sock for sock in connections if sock.peer in addresses])

    def _do_destinations(self) -> dict[str, int]:
        """Return the addresses that the service has called, each with its lowest port."""
        ports: dict[str, int] = {}
        for address, port in sorted([*self._earlier_destinations, *self.rules.destinations()]):
            if not ip_address(address).is_multicast:
                ports.setdefault(str(ip_address(address)), port)
        if len(ports) > MAX_DESTINATIONS:
            raise OSError(f"it has called more than {MAX_DESTINATIONS} hosts")
        return ports

    def _do_resolve(self, name: str) -> list[str]:
        """Return the addresses that a host name has for the service."""
        try:
            entries = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
        except (OSError, UnicodeError):
            return []
        return [str(address[0]) for *_, address in entries]

    def _do_link_local(self) -> list[str]:
        """Return the service's link-local IPv6 addresses, which the engine does not list."""
        return sockets.link_local_addresses()

    def _do_cut(self, number: int, senders: list[Any], receivers: list[Any], rate: float) -> None:
        """Add or replace a cut. `senders` and `receivers` have the fields of `HostSet`."""
        self.cuts.put(number, PacketCut(HostSet(*senders), HostSet(*receivers), rate))

    def _do_count_cut(self, number: int) -> int:
        """Return how many packets a cut has dropped here."""
        return self.cuts.count(number)

    def _do_heal(self, number: int) -> int:
        """Remove a cut, and return its final count."""
        return self.cuts.remove(number)

    def _do_udp_ports(self) -> list[int]:
        """Return the ports on which the service takes datagrams from any sender."""
        udp_sockets = sockets.read_sockets(sockets.UDP_TABLES)
        return sorted({sock.port for sock in udp_sockets if not sock.peer_port})

    def _do_tap(self, service: str) -> None:
        """Let the hub receive and inject datagrams for this service."""
        fds = open_tap()
        try:
            packet = {"kind": "tap", "service": service, "names": list(fds)}
            send_packet(self._hub, packet, list(fds.values()))
        finally:
            for fd in fds.values():
                os.close(fd)
        self.diversion.start()

    def _do_divert(self, senders: list[Any], outsiders: list[Any]) -> None:
        """See `DiversionRules.divert`. The arguments have the fields of `HostSet`."""
        self.diversion.divert(HostSet(*senders), HostSet(*outsiders))

    def _direct_sockets(self) -> list[sockets.TcpSocket]:
        if not self._direct:
            return []
        still_open = [
            sock
            for sock in sockets.read_sockets()
            if sock.ends in self._direct and sock.state in sockets.OPEN
        ]
        self._direct = {sock.ends for sock in still_open}
        return still_open


def _original_destination(client: socket.socket, *, is_ipv6: bool) -> tuple[str, int]:
    """Return the address and port that a redirected connection was meant for."""
    if is_ipv6:
        raw = client.getsockopt(socket.IPPROTO_IPV6, _ORIGINAL_DESTINATION, 28)
        port, address = struct.unpack_from("!2xH4x16s", raw)
    else:
        raw = client.getsockopt(socket.IPPROTO_IP, _ORIGINAL_DESTINATION, 16)
        port, address = struct.unpack_from("!2xH4s", raw)
    return str(ip_address(address)), port


def main(name: str) -> None:
    """Attach, and serve until the hub is gone or SIGTERM arrives."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as hub:
        hub.connect(HUB_SOCKET)
        try:
            sidecar = Redirector(hub)
        except OSError as error:
            send_packet(hub, {"kind": "failed", "name": name, "error": str(error)})
            return
        try:
            hello = {"kind": "attached", "name": name, "has_missed": sidecar.has_missed}
            send_packet(hub, hello, [sidecar.table.owner_fd])
            sidecar.run()
        finally:
            sidecar.rules.stop_redirecting()
            sidecar.cuts.remove_all()
            sidecar.diversion.stop()
    time.sleep(LINGER_S)  # if the hub was killed, the kernel is still closing its connections


if __name__ == "__main__":
    main(sys.argv[1])
