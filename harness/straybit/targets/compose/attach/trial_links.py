"""The links of a compose application, as trials see them."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain, product

from typing_extensions import override

from straybit.chaos.faults.flips import AttachedLinks
from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.attach.diverting import DivertingServer
from straybit.targets.compose.containers.proxies import ApplicationProxies
from straybit.targets.compose.network.node_names import ALL_LINKS, NodeNames
from straybit.targets.compose.network.seen_flips import suggest_flip
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.traffic import TEST, link_nodes
from straybit_faults.attach.link_set import LinkSet
from straybit_faults.client import STREAMS, ProxyServer
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.toxics.transports import DATAGRAM

MAX_MESSAGES_KEPT = 100
"""How many messages of each kind and link are kept from the baseline runs."""


class ComposeLinks(AttachedLinks):
    """The links of a compose application, with the protocols and messages seen on each.

    This implements `Links` and `AttachedLinks`. Call `learn` after the baseline runs. Faults must
    be added through `self.server`, so that they reach UDP datagrams. Methods raise ProxyError.

    Where straybit cannot attach its proxy, it knows only the links that the compose file shows, and
    supports neither UDP nor links between groups of nodes.
    """

    def __init__(self, proxies: ApplicationProxies, server: ProxyServer, names: NodeNames) -> None:
        self.server = server
        self.observed: set[str] = set()
        """The links whose connections are being recorded."""
        self._attachment: Attachment | None = None
        self._baseline_wires: dict[str, list[str]] = {}
        self._baseline_messages: dict[tuple[str, str], deque[CapturedMessage]] = defaultdict(
            lambda: deque(maxlen=MAX_MESSAGES_KEPT)
        )
        self._names = names
        if isinstance(proxies, Attachment):
            self._attachment = proxies
            self._taps = DatagramTaps(proxies.sidecars)
            self.server = DivertingServer(proxies.sidecars.hub, self._taps, self)

    def learn(self, messages: Iterable[CapturedMessage]) -> None:
        """Keep the network messages of the baseline runs, and create proxies for unused links."""
        for message in messages:
            self._baseline_wires[message.link] = [message.wire]
            self._baseline_messages[message.link, message.kind].append(message)
        if self._attachment is not None:
            self._attachment.reserve_links()
            self._taps.await_samples()

    def observe(self, link: str) -> None:
        """Make the proxy record the traffic of a link, until `reset` is called.

        The special name `ALL_LINKS` records every link, and replaces the recordings of single
        links.
        """
        if self.observed & {link, ALL_LINKS}:
            return
        streams = list(STREAMS.values())
        if link == ALL_LINKS:
            for other, stream in product(self.observed, streams):
                self.server.remove_toxic(other, f"observe-{stream}")
            streams = ["upstream"]  # by role, that is both directions
        for stream in streams:
            self.server.add_toxic(
                link, "observe", {"brief": True}, stream=stream, name=f"observe-{stream}"
            )
        self.observed.add(link)

    def reset(self) -> None:
        """Remove all faults and recording rules from the proxies of all links."""
        self.server.reset()
        self.observed.clear()

    def take_datagrams(self) -> list[CapturedMessage]:
        """Return the messages in the UDP datagrams between services sampled since the last call."""
        return [] if self._attachment is None else self._taps.take_messages()

    def connected_between_nodes(self) -> list[str]:
        """Return the links between two nodes that have had a connection."""
        return [link for link in self.survey().connections if TEST not in link_nodes(link)]

    def wires(self, caller: str | None = None) -> Mapping[str, str]:
        """Return the network protocol of each link that was used or that the compose file suggests.

        With `caller`, return instead the protocols of all links from that service, used or not.
        """
        survey = self.survey()
        if caller is None:
            used = survey.used()
            links = [link for link, port in survey.ports.items() if port or link in used]
        else:
            callers = {caller, *survey.names.members(caller)}
            links = [link for link in survey.ports if link_nodes(link)[0] in callers]
        return {link: survey.wire(link) for link in links}

    def wire_for(self, link: str, kind: str) -> str:
        """Return the name of the network protocol to which a kind of message on a link belongs.

        Raises FlipIdError.
        """
        if self._attachment is None and kind == DATAGRAM:
            raise FlipIdError(
                "a fault on datagrams needs proxies that are attached to the containers, "
                "and straybit cannot attach on this engine. See `straybit doctor`."
            )
        return self.survey().wire_for(link, kind)

    @override
    def link_set(self, link: str) -> LinkSet | None:
        links = self._names.link_set(link)
        if self._attachment is None or links is None:
            return None
        ports = self._ports()
        if link in ports:
            return None
        if any(links.directions(real, port) for real, port in ports.items()):
            return links
        for sidecar, listening in self._attachment.sidecars.ask_each("listening"):
            if sidecar.node in links.callees and links.port in listening:
                return links
        return None

    @override
    def suggest_flip(self, missed: Flip) -> str:
        return suggest_flip(missed, self.seen_messages(), self.survey())

    def seen_messages(self) -> list[CapturedMessage]:
        """Return the network messages of the baseline runs, and of the latest sampled datagrams."""
        in_datagrams = [] if self._attachment is None else self._taps.recent_messages()
        return list(chain(*self._baseline_messages.values(), in_datagrams))

    def owners(self) -> Sequence[str]:
        """Return the service names with which the field of a bit flip may begin; empty means any.

        The result is always empty, since a network message can be about any service.
        """
        return ()

    def survey(self) -> LinkSurvey:
        """Return a summary of the ports, protocols and messages seen on each link so far."""
        kinds: dict[str, set[str]] = {}
        for link, kind in self._baseline_messages:
            kinds.setdefault(link, set()).add(kind)
        if self._attachment is None:
            return LinkSurvey(
                ports=self._ports(),
                connections=self._baseline_wires,
                baseline_kinds=kinds,
            )
        connections = self._attachment.sidecars.hub.ask("", "recognised")
        for link, wires in self._baseline_wires.items():
            connections[link] = [*wires, *connections.get(link, ())]
        unreachable = self._taps.listeners() if self._taps.failure else ()
        return LinkSurvey(
            ports=self._ports(),
            connections=connections,
            baseline_kinds=kinds,
            datagrams=self._taps.seen(),
            unreachable=dict.fromkeys(unreachable, self._taps.failure),
            names=self._names,
        )

    def _ports(self) -> dict[str, int]:
        proxies = self.server.proxies()
        return {link: int(proxy.upstream.rpartition(":")[2]) for link, proxy in proxies.items()}
