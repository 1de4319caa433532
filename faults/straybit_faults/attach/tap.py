"""The hub's access to the datagrams of one container; see `diversion`.

UDP has no acknowledgement, so the evidence for a receipt comes from the receiver's kernel.
A datagram was *delivered* if a socket was waiting for it, and none was refused or dropped.
It was *felt* once that socket's queue is empty.
"""

from __future__ import annotations

import os
import socket
import struct
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from straybit_faults.attach.diversion import Treatment
from straybit_faults.attach.envelope import Envelope, unwrap
from straybit_faults.attach.nflog import MAX_LOGGED, parse_log
from straybit_faults.attach.udp_tables import ReceiveQueue, count_refused, queues_for
from straybit_faults.proxy.loop import Loop
from straybit_faults.receipt import Receipt

POLL_S = 0.01
"""The interval between checks of the sockets that have datagrams with receipts."""
MAX_UNREAD = 256
"""Number of unread datagrams that are watched. Further ones are never marked as felt."""

_READ_BYTES = 2 * MAX_LOGGED
_ROUNDS = 16  # reads before other descriptors get their turn


@dataclass(eq=False)
class _Injected:
    """A datagram with receipts. `before` has the queues that could take it when it was sent."""

    envelope: Envelope
    receipts: list[Receipt]
    before: dict[str, ReceiveQueue]
    unread_at: float
    is_delivered: bool = False

    def check(self, current: Mapping[str, ReceiveQueue]) -> bool:
        """Update the receipts, and return whether the datagram is still unread."""
        queues = {inode: queue for inode, queue in current.items() if inode in self.before}
        if not self.is_delivered:
            if any(queue.drops != self.before[inode].drops for inode, queue in queues.items()):
                return False
            self.is_delivered = True
            for receipt in self.receipts:
                receipt.delivered = receipt.sent
        if any(queue.waiting for queue in queues.values()):
            self.unread_at = time.monotonic()
            return True
        if queues:  # a socket that is gone may have been closed without reading
            for receipt in self.receipts:
                receipt.felt = self.unread_at
        return False


class DatagramTap:
    """Receives and injects the datagrams for `service`. It owns `fds`, which `open_tap` returned.

    Must only be used in the data thread.
    """

    def __init__(
        self,
        loop: Loop,
        service: str,
        fds: Mapping[str, int],
        on_datagram: Callable[[DatagramTap, Treatment, Envelope, bytes], None],
    ) -> None:
        self.service = service
        self.is_overrun = False
        """Whether datagrams were lost because they came faster than the hub could read them."""
        self._loop = loop
        self._on_datagram = on_datagram
        self._files = dict(fds)
        self._sockets: dict[str, socket.socket] = {}
        for name in fds.keys() & {"log", "raw", "raw6"}:
            self._sockets[name] = socket.socket(fileno=self._files.pop(name))
            self._sockets[name].setblocking(False)
        self._unread: list[_Injected] = []
        self._is_closed = False
        self._is_scheduled = False
        loop.add(fds["log"], lambda _: self._schedule())

    def close(self) -> None:
        """Close all descriptors. Datagrams that are still delayed are lost."""
        self._is_closed = True
        self._loop.remove(self._sockets["log"].fileno())
        for sock in self._sockets.values():
            sock.close()
        for fd in self._files.values():
            os.close(fd)

    def inject(self, envelope: Envelope, payload: bytes, receipts: list[Receipt]) -> None:
        """Give a datagram to the service, and record its fate in `receipts`. Raises OSError."""
        if self._is_closed:
            raise OSError("its receiver has exited")
        if not receipts:
            self._send(envelope, payload)
            return
        queues = queues_for(envelope, self._read("udp"))
        refused = count_refused(self._read("snmp"))
        sent_at = time.monotonic()
        self._send(envelope, payload)
        for receipt in receipts:
            receipt.sent = sent_at
        if not queues or count_refused(self._read("snmp")) != refused:
            return
        if not self._unread:
            self._loop.at(sent_at + POLL_S, self._poll)
        self._unread.append(_Injected(envelope, receipts, queues, sent_at))

    def _send(self, envelope: Envelope, payload: bytes) -> None:
        packet = envelope.wrap(payload)
        if envelope.is_ipv6:
            self._sockets["raw6"].sendto(packet, (envelope.destination, 0, 0, envelope.interface))
        else:
            self._sockets["raw"].sendto(packet, (envelope.destination, 0))

    def _poll(self) -> None:
        if self._is_closed:
            return
        tables = self._read("udp")
        envelopes = {datagram.envelope for datagram in self._unread}
        queues = {envelope: queues_for(envelope, tables) for envelope in envelopes}
        self._unread = [sent for sent in self._unread if sent.check(queues[sent.envelope])]
        del self._unread[MAX_UNREAD:]
        if self._unread:
            self._loop.at(time.monotonic() + POLL_S, self._poll)

    def _read(self, table: str) -> str:
        """Return a table of the container's /proc/net, for IPv4 and IPv6."""
        content = b""
        for name in self._files.keys() & {table, f"{table}6"}:
            os.lseek(self._files[name], 0, os.SEEK_SET)
            while block := os.read(self._files[name], _READ_BYTES):
                content += block
        return content.decode()

    def _schedule(self) -> None:
        """Read once in the loop's next turn, so that a flood does not starve other links."""
        if not self._is_scheduled:
            self._is_scheduled = True
            self._loop.soon.append(self._receive)

    def _receive(self) -> None:
        self._is_scheduled = False
        for _ in range(_ROUNDS):
            if self._is_closed:
                return
            try:
                data = self._sockets["log"].recv(_READ_BYTES)
            except BlockingIOError:
                return
            except OSError:  # ENOBUFS
                self.is_overrun = True
                continue
            for packet in parse_log(data):
                try:
                    envelope, payload = unwrap(packet.data, packet.interface)
                except struct.error:
                    continue  # the kernel would discard it, too
                self._on_datagram(self, Treatment(packet.prefix), envelope, payload)
        self._schedule()
