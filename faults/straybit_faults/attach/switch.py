"""Give the datagrams of all containers to their links, and remember what was seen."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Mapping
from contextlib import suppress

import msgspec

from straybit_faults.attach.diversion import Treatment
from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.frames import SeenDatagrams
from straybit_faults.attach.link import AttachedLink
from straybit_faults.attach.link_set import stable_port
from straybit_faults.attach.tap import DatagramTap
from straybit_faults.proxy.flow import read_datagram
from straybit_faults.proxy.server import Server
from straybit_faults.toxics.transports import recognise_datagram

MAX_PAIRS = 16_384
"""Number of pairs of sender and receiver that are remembered."""
MAX_PORTS = 16
"""Number of ports that are remembered for each pair. The lowest are kept."""
MAX_RECENT = 1_024
"""Number of datagrams whose content is remembered."""


class DatagramSwitch:
    """The taps of all sidecars. Must only be used in the data thread."""

    def __init__(self, server: Server) -> None:
        self.owners: Mapping[str, str] = {}
        """The service of each address."""
        self.others = ""
        """The name for all other senders."""
        self.recent: deque[tuple[float, str, int, bytes]] = deque(maxlen=MAX_RECENT)
        """The time, the link, the port and the content of the latest datagrams that were seen."""
        self._server = server
        self._taps: dict[str, DatagramTap] = {}
        self._seen: dict[tuple[str, str], SeenDatagrams] = {}

    def add_tap(self, sidecar: str, service: str, fds: Mapping[str, int]) -> None:
        """Start to receive the datagrams of a sidecar."""
        self._taps[sidecar] = DatagramTap(self._server.loop, service, fds, self._handle)

    def remove_tap(self, sidecar: str) -> None:
        """Close the tap of a sidecar, if it has one."""
        if tap := self._taps.pop(sidecar, None):
            tap.close()

    def seen(self) -> list[SeenDatagrams]:
        """Return what was seen so far. A pair of services may have several entries."""
        # An address that had no owner may be that of a service that had just started.
        return [
            msgspec.structs.replace(seen, sender=seen.sender or self._name_of(source))
            for (source, _), seen in self._seen.items()
        ]

    def take_overrun(self) -> list[str]:
        """Return the services whose datagrams came too fast for the hub since the last call."""
        services = {tap.service for tap in self._taps.values() if tap.is_overrun}
        for tap in self._taps.values():
            tap.is_overrun = False
        return sorted(services)

    def _name_of(self, address: str) -> str:
        return self.owners.get(address, self.others)

    def _handle(
        self, tap: DatagramTap, treatment: Treatment, envelope: Envelope, payload: bytes
    ) -> None:
        if treatment is Treatment.DIVERTED:
            link = self._server.proxies.get(f"{self._name_of(envelope.source)}:{tap.service}")
            if isinstance(link, AttachedLink):
                link.carry_datagram(tap, envelope, payload)
            else:
                with suppress(OSError):
                    tap.inject(envelope, payload, [])
        self._remember(tap.service, treatment, envelope, payload)

    def _remember(
        self, receiver: str, treatment: Treatment, envelope: Envelope, payload: bytes
    ) -> None:
        sender = self.owners.get(envelope.source, "")
        pair = (sender or envelope.source, receiver)
        if pair not in self._seen and len(self._seen) >= MAX_PAIRS:
            return
        seen = self._seen.setdefault(pair, SeenDatagrams(sender, receiver))
        seen.ports.add(envelope.port)
        if len(seen.ports) > MAX_PORTS:
            seen.ports.remove(max(seen.ports))
        if treatment in (Treatment.MULTICAST, Treatment.UNUSUAL):
            seen.passed_by.add(treatment)
        else:
            link = f"{self._name_of(envelope.source)}:{receiver}"
            self.recent.append((time.monotonic(), link, stable_port(envelope.port), payload))
            wire = recognise_datagram(payload)
            kinds = (message.kind for message in read_datagram(payload, wire))
            seen.kinds.setdefault(wire, set()).update(kinds)
