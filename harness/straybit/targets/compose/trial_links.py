"""The links of a compose application, as trials see them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from straybit.capture.messages import CapturedMessage
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.attach.diverting import DivertingServer
from straybit.targets.compose.proxies import ApplicationProxies
from straybit.targets.compose.survey import LinkSurvey
from straybit_faults.client import ProxyServer
from straybit_faults.flip import FlipIdError
from straybit_faults.toxics.transports import DATAGRAM


class ComposeLinks:
    """See `straybit.target.Links`. Call `learn` after the baseline runs. Methods raise ProxyError.

    Toxics must be added through `self.server`, so that they reach datagrams.
    The fallback has neither datagrams nor links that the compose file does not show.
    """

    def __init__(self, proxies: ApplicationProxies, server: ProxyServer) -> None:
        self.server = server
        self._attachment: Attachment | None = None
        self._baseline_wires: dict[str, list[str]] = {}
        self._baseline_kinds: dict[str, set[str]] = {}
        if isinstance(proxies, Attachment):
            self._attachment = proxies
            self._taps = DatagramTaps(proxies.sidecars)
            self.server = DivertingServer(server, self._taps, self.wire_for)

    def learn(self, messages: Iterable[CapturedMessage]) -> None:
        """Take the messages of the baseline runs, and create the links that are still unused."""
        for message in messages:
            self._baseline_wires[message.link] = [message.wire]
            self._baseline_kinds.setdefault(message.link, set()).add(message.kind)
        if self._attachment is not None:
            self._attachment.reserve_links()
            self._taps.await_samples()

    def wires(self, caller: str | None = None) -> Mapping[str, str]:
        """See Links. With `caller`, the result has its links to all services.

        Otherwise it has the links that were used, and those that the compose file suggests.
        """
        survey = self.survey()
        if caller is None:
            used = survey.used()
            links = [link for link, port in survey.ports.items() if port or link in used]
        else:
            links = [link for link in survey.ports if link.startswith(f"{caller}:")]
        return {link: survey.wire(link) for link in links}

    def wire_for(self, link: str, kind: str) -> str:
        """Return the wire that reads this kind of message on a link. Raises FlipIdError."""
        if self._attachment is None and kind == DATAGRAM:
            raise FlipIdError(
                "a fault on datagrams needs proxies that are attached to the containers, "
                "and straybit cannot attach on this engine. See `straybit doctor`."
            )
        return self.survey().wire_for(link, kind)

    def owners(self) -> Sequence[str]:
        """See Links. The result is empty, because messages can be about any service."""
        return ()

    def survey(self) -> LinkSurvey:
        """Return what the links have carried so far."""
        if self._attachment is None:
            return LinkSurvey(
                ports=self._ports(),
                connections=self._baseline_wires,
                baseline_kinds=self._baseline_kinds,
            )
        connections = self._attachment.sidecars.hub.ask("", "recognised")
        for link, wires in self._baseline_wires.items():
            connections[link] = [*wires, *connections.get(link, ())]
        unreachable = self._taps.listeners() if self._taps.failure else ()
        return LinkSurvey(
            ports=self._ports(),
            connections=connections,
            baseline_kinds=self._baseline_kinds,
            datagrams=self._taps.seen(),
            unreachable=dict.fromkeys(unreachable, self._taps.failure),
        )

    def _ports(self) -> dict[str, int]:
        proxies = self.server.proxies()
        return {link: int(proxy.upstream.rpartition(":")[2]) for link, proxy in proxies.items()}
