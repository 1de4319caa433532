"""The links of an application, with one disruption at a time."""

from __future__ import annotations

import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field

from straybit.apps.disrupt.faults import AimedToxic, CallFault
from straybit.apps.disrupt.model import AppliedFault
from straybit.engine.capture.messages import Capture
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.traffic import TEST, ComposeTraffic, link_ends
from straybit_faults.client import STREAMS, ProxyError
from straybit_faults.receipt import Receipt

POLL_INTERVAL_S = 0.05


@dataclass(eq=False)
class ArmedFault:
    """A toxic on a link, which applies a `kind` of fault and may kill the service `victim`."""

    link: str
    kind: CallFault
    toxic: AimedToxic
    victim: str = ""
    applied: AppliedFault | None = None
    miss: str = ""
    """Why the toxic could not act, if the proxy knows."""
    has_hit: threading.Event = field(default_factory=threading.Event)
    is_called_off: threading.Event = field(default_factory=threading.Event)


class DisruptNetwork:
    """A `ProxiedNetwork`. If `control` is true, faults only get their receipts."""

    def __init__(
        self, traffic: ComposeTraffic, services: ComposeServices | None, *, control: bool = False
    ) -> None:
        self._traffic = traffic
        self._server = traffic.server
        self._services = services
        self._control = control
        self._count = 0
        self._fault: ArmedFault | None = None
        self._watcher: Future[None] | None = None
        self.test_began = 0.0
        """When the latest run of the test was started."""
        self.late_s = 0.0
        """How long after the test a fault may wait for its message."""

    @property
    def _name(self) -> str:
        return f"disruption-{self._count}"

    def links(self) -> list[str]:
        """Return the names of all links."""
        return list(self._server.proxies())

    def arm(self, fault: ArmedFault) -> None:
        """See ProxiedNetwork."""
        self._count += 1
        toxic = fault.toxic
        attributes = {**toxic.attributes, "control": self._control}
        stream = STREAMS[toxic.direction]
        try:
            self._server.add_toxic(
                fault.link, toxic.kind, attributes, stream=stream, name=self._name
            )
        except ProxyError as error:  # if the proxy has ended, the next call raises it again
            fault.miss = f"the proxy refused it ({error})"
            return
        self._fault = fault
        pool = ThreadPoolExecutor(1, "straybit-disruption")
        self._watcher = pool.submit(self._watch, fault)
        pool.shutdown(wait=False)

    def _watch(self, fault: ArmedFault) -> None:
        """Wait until the toxic acts, see the fault through to its end, and record its times."""
        while not (receipts := self._server.receipts(toxic=self._name)):
            if fault.is_called_off.wait(POLL_INTERVAL_S):
                return
        fault.has_hit.set()
        noticed = time.monotonic()
        if not self._control:
            fault.is_called_off.wait(fault.kind.spec.duration_s)
        if fault.victim and self._services is not None and not self._control:
            self._services.kill_service(fault.victim)
            self._server.remove_toxic(fault.link, self._name)  # ends the outage
            self._services.revive()
        receipt = self._server.receipts(toxic=self._name, since=receipts[0].seq)[0]
        fault.applied = AppliedFault(
            receipt=receipt,
            wire=fault.toxic.attributes["wire"],
            status=None if self._control else fault.kind.spec.status,
            began=receipt.sent or noticed,
            ended=time.monotonic(),
        )

    def exchange(self, since: float = 0.0) -> Capture:
        """Wait for the end of a fault, and return all traffic since the last call."""
        self.test_began = since or self.test_began
        fault, watcher = self._fault, self._watcher
        if fault is not None and watcher is not None:
            if not fault.has_hit.wait(self.late_s + POLL_INTERVAL_S):
                fault.is_called_off.set()
            watcher.result()
            if fault.applied is None:
                fault.miss = self._server.missed(self._name)
            self.disarm()
        return self._traffic.exchange()

    def disarm(self) -> None:
        """Remove the fault, if there is one. A killed service is running again afterwards."""
        fault, self._fault = self._fault, None
        if fault is None or self._watcher is None:
            return
        fault.is_called_off.set()
        self._watcher.exception()
        with suppress(ProxyError):  # the watcher has removed it, or the proxy has ended
            self._server.remove_toxic(fault.link, self._name)

    def receipt(self) -> Receipt | None:
        """Return None: the receipt is in the `ArmedFault`."""
        return None

    def cut(self) -> None:
        """Close the connections of a test that hangs."""
        for link in self.links():
            if link_ends(link)[0] == TEST:
                self._server.cut(link)
