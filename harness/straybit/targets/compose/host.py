"""A compose application as the backend of trials: its links, exits and faults of services."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager
from typing import Any

import msgspec

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.processes.host import STALL_S
from straybit.backends.stalls import HostWatch
from straybit.capture.messages import CapturedMessage, TrafficReader
from straybit.target import Exit
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.cuts import cut_packets
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.traffic import link_ends, link_name, without_port
from straybit.targets.compose.trial_links import ComposeLinks
from straybit.workload.endpoints import S3Endpoints
from straybit_faults.client import ProxyServer
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


class ComposeHost:
    """See `straybit.target.Backend`. A fault of a service affects all of its containers."""

    name = "docker"
    clock = LIVE
    fronted = False

    def __init__(self, services: ComposeServices, proxy: ProxyServer, seed: int) -> None:
        self.services = services
        self.links = ComposeLinks(services.proxies, proxy)
        self.proxy = self.links.server
        self.seed = seed
        self.serials = itertools.count()
        self.s3_endpoints = S3Endpoints()
        self.upload_links: set[str] = set()
        """The links that carried an HTTP request with a body in the baseline runs."""
        self._exits: list[Exit] = []
        self._next_event = 0

    def new_events(self) -> list[TrafficEvent]:
        """Return the recorded traffic since the last call."""
        events = self.proxy.traffic(self._next_event).passages
        if events:
            self._next_event = events[-1].seq + 1
        return events

    def recognise(self) -> None:
        """Detect each link's protocol from its traffic or its port, then stop recording."""
        messages = TrafficReader().read(self.new_events()).messages
        self.links.learn(messages)
        self.upload_links = {message.link for message in messages if _is_upload(message)}
        calls = [link_ends(link) for link in self.used_links()]
        self.s3_endpoints.count_servers(calls, map(service_of, self.services.names))
        self.proxy.reset()

    def used_links(self) -> Mapping[str, str]:
        """Return the wire of each link that has carried connections or datagrams so far."""
        survey = self.links.survey()
        return {link: survey.wire(link) for link in survey.used()}

    def came(self, link: str) -> str:
        """Return the kinds of messages seen on a link, and where else to look; "" if unknown."""
        survey = self.links.survey()
        seen = survey.describe_messages(link)
        caller, callee = link_ends(link)
        reverse = link_name(callee, caller)
        if reverse not in survey.connections:
            return seen
        return (
            f"{seen or 'none'}. {caller} also sends replies to {callee}; "
            f'for those, use "{reverse}" with direction="down"'
        )

    def untouched(
        self,
        link: str,
        toxic_type: str,
        *,
        direction: Direction = Direction.UP,
        attributes: Mapping[str, Any] | None = None,
    ) -> str:
        """Return a sentence on the traffic so far that a toxic on `link` cannot reach, or "".

        With `attributes`, it also considers a toxic that is aimed at only one of TCP and UDP.
        """
        return self.links.survey().describe_untouched(link, toxic_type, direction, attributes or {})

    def server(self, service: str) -> str:
        """See Backend."""
        return service_of(without_port(service))

    def exits(self) -> tuple[Exit, ...]:
        """See Backend. Each exit includes the last line of the container's log."""
        for exit in self.services.exits()[len(self._exits) :]:
            self._exits.append(msgspec.structs.replace(exit, words=self.services.last_line(exit)))
        return tuple(self._exits)

    def away(self) -> tuple[str, ...]:
        """See Backend."""
        return tuple(
            f"{name} is not in service"
            for name in self.services.names
            if self.services.is_down_on_purpose(name)
        )

    def doubts(self) -> tuple[str, ...]:
        """See Backend. Toxics that only record traffic are ignored."""
        doubts = [line for line in self.proxy.doubts() if " toxic observe-" not in line]
        return (*doubts, *self.away())

    def watch_host(self) -> HostWatch:
        """See Backend."""
        return HostWatch(STALL_S, proxy=self.proxy)

    def kill(self, name: str) -> None:
        """See Host."""
        for container in self.containers_of(name):
            if self.services.ended(container) is not None:
                raise FlipIdError(f"{container} cannot be killed: it has already exited")
            self.services.kill(container)

    def pause(self, name: str) -> None:
        """See Host."""
        for container in self.containers_of(name):
            self.services.pause(container)

    def unpause(self, name: str) -> None:
        """See Host."""
        for container in self.containers_of(name):
            self.services.unpause(container)

    def restart(self, name: str) -> None:
        """See Host."""
        self.services.restart(self.containers_of(name))

    def cut(self, pairs: Collection[tuple[str, str]]) -> AbstractContextManager[Callable[[], int]]:
        """Drop all packets from the first to the second service of each pair; see `cut_packets`."""
        proxies = self.services.proxies
        if not isinstance(proxies, Attachment):
            raise FlipIdError(
                "a partition needs proxies that are attached to the containers, "
                "and straybit cannot attach on this engine. See `straybit doctor`."
            )
        return cut_packets(proxies.sidecars, pairs)

    def containers_of(self, service: str) -> list[str]:
        """Return the containers of a service. Raises FlipIdError if there are none."""
        names = self.services.names
        if service not in names:
            suggestion = suggest_alternatives(service, names, "there are")
            raise FlipIdError(f"no service {service!r} is running; {suggestion}")
        return [name for name in names if service in (name, service_of(name))]


def _is_upload(message: CapturedMessage) -> bool:
    if (message.wire, message.kind) != ("http1", "request"):
        return False
    return any(field.name == "body" and field.length != 0 for field in message.fields)
