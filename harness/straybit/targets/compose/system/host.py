"""A compose application as the backend of trials: its links, exits and faults of services."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial
from typing import Any

import msgspec
from typing_extensions import override

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.processes.host import STALL_S
from straybit.backends.stalls import HostWatch
from straybit.backends.target_host import TargetHost
from straybit.causes.records import Defect
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.gaps import Gap
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.engine.capture.messages import CapturedMessage, TrafficReader
from straybit.journal.unsaved import UnsavedData
from straybit.target import Exit
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.cuts import cut_packets
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.watch import CallerWatch
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.errors import LostContainerError
from straybit.targets.compose.evidence.advised_edits import AdvisedEdits
from straybit.targets.compose.evidence.hindrances import HindranceSearch
from straybit.targets.compose.evidence.s3_endpoints import no_endpoints
from straybit.targets.compose.evidence.tracing import LinkTracer
from straybit.targets.compose.network.node_names import NodeNames, container_of, node_of
from straybit.targets.compose.network.traffic import TEST, link_ends, link_name, without_port
from straybit.targets.compose.own_data.application import ApplicationData
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.system.node_logs import NodeLogs
from straybit.targets.compose.system.present_test import PresentTest
from straybit.targets.compose.writes.application import ApplicationWrites
from straybit.targets.compose.writes.tracker import IdTracker
from straybit.targets.compose.writes.visits import VisitProbe, find_reached_links, open_visits
from straybit_faults.client import ProxyServer
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

LISTEN_S = 3.0
"""How long to record nodes that only talk by themselves. Most send a heartbeat every second."""


class ComposeHost(TargetHost):
    """Gives trials access to a compose application: its links, container exits and node faults.

    It implements `Backend` and `Machines`. A fault on a service hits all its containers. `stores`
    and `s3_endpoints` are the clients that the description asks for, and whoever creates this
    object closes them. For `untested`, see `TargetHost`.
    """

    name = "docker"
    clock = LIVE
    fronted = False

    def __init__(
        self,
        services: ComposeServices,
        proxy: ProxyServer,
        *,
        seed: int,
        s3_endpoints: S3Endpoints | None = None,
        stores: Sequence[DrivenStore] = (),
        untested: Mapping[str, str] = {},
    ) -> None:
        self.services = services
        self.links = ComposeLinks(services.proxies, proxy, self.node_names)
        self.proxy = self.links.server
        self.tracer = LinkTracer(self.links)
        self.visits = open_visits(services, services.application, services.description)
        probes = [VisitProbe(client).find_failure for client in self.visits.values()]
        self.callers = CallerWatch(services, self.links, probes)
        self.hindrances = HindranceSearch(services)
        self.seed = seed
        self.serials = itertools.count()
        self.s3_endpoints = no_endpoints() if s3_endpoints is None else s3_endpoints
        self.driven = stores
        self.own_data = ApplicationData(services, self.links, self.driven)
        self.edits = AdvisedEdits(services.application)
        self.writes = ApplicationWrites(
            services, IdTracker(services, self.links, self.own_data, self.driven), self.edits
        )
        self.untested = dict(untested)
        self.upload_links: set[str] = set()
        """The links that carried an HTTP request with a body in the baseline runs."""
        self.visited_links: set[tuple[str, str]] = set()
        """Each service with each store that it uses for the login or the pages of a visit."""
        self.other_gaps: dict[str, None] = {}
        """A sentence for each thing that a fault could not test."""
        self.gaps: list[Gap] = list(services.copy.gaps if services.copy else ())
        """The coverage gaps: what the copy lacks, and what a fault needed but did not find."""
        self.defects: list[Defect] = []
        """The defects that faults have shown, apart from the results of their trials."""
        self.test = PresentTest()
        self._exits: list[Exit] = []
        self._next_event = 0
        self._attached_at = services.clock.unix_now()
        self.logs = NodeLogs(services, self.callers, self._attached_at)

    @property
    def application_name(self) -> str:
        """The name of the user's own compose project, even if the tests run on a copy."""
        copy = self.services.copy
        return (copy.original if copy else self.services.application).project

    @property
    def node_names(self) -> NodeNames:
        """The valid targets of a fault: all nodes, their groups, and the test as a client."""
        return NodeNames(
            [*map(self.node_of, self.services.names), TEST], self.services.description.groups
        )

    def node_of(self, container: str) -> str:
        """Return the name by which a fault aims at one container, and not at its whole service."""
        return node_of(container, list(self.services))

    def begin_test(self, test: PresentTest) -> None:
        """Record which pytest test uses the application from now on."""
        self.test = test

    def new_events(self) -> list[TrafficEvent]:
        """Return the network traffic that the proxies have recorded since the last call."""
        events = self.proxy.traffic(self._next_event).passages
        if events:
            self._next_event = events[-1].seq + 1
        return events

    def recognise(self) -> None:
        """End the baseline runs: detect each link's protocol, and stop recording traffic."""
        self.learn_links()
        self.proxy.reset()
        self.logs.end_baseline()

    def learn_links(self) -> None:
        """Detect each link's protocol from its traffic or its port."""
        description = self.services.description
        if description.describes_cluster and not (description.traffic or description.has_store):
            # The baseline runs took no time, so the nodes may not have sent anything yet.
            LIVE.pause(max(0.0, self._attached_at + LISTEN_S - self.services.clock.unix_now()))
        messages = TrafficReader().read(self.new_events()).messages
        self.links.learn(messages)
        for message in filter(_is_upload, messages):
            caller, _, callee = message.link.partition(":")
            self.upload_links.add(link_name(service_of(caller), callee))

    def learn_visited_links(self) -> None:
        """Replay recorded visits' logins and pages, to learn which services use which stores."""

        def visit() -> None:
            for client in self.visits.values():
                client.log_in()
                client.open_pages()

        if self.visits and self.driven:
            self.visited_links = find_reached_links(visit, self.proxy)

    def count_s3_servers(self) -> None:
        """Count the storage servers behind each S3 endpoint, from the connections seen so far."""
        self.s3_endpoints.count_servers(self.calls(), map(service_of, self.services.names))

    def try_uploads(self) -> list[Problem]:
        """Upload a test object to each server behind the S3 endpoints; return the failures."""
        return self.s3_endpoints.probe_every_server(self.s3_endpoints.automatic)

    def calls(self) -> list[tuple[str, str]]:
        """Return the caller and the callee of each link that has been used."""
        return [link_ends(link) for link in self.links.survey().used()]

    def tested_nodes(self) -> tuple[str, ...]:
        """Return the nodes that can be tested, since their description has no blank left."""
        names = (name for name in self.services.names if service_of(name) not in self.untested)
        return tuple(map(self.node_of, names))

    def holders(self) -> list[str]:
        """Return the containers of all stores, in which the workload's writes may be kept."""
        services, description = self.services, self.services.description
        described = {*description.driven, *description.read, *description.get}
        names = services.names
        return [one for one in names if service_of(one) in described or services.known_store(one)]

    def driver_probe(self, name: str) -> Callable[[], str] | None:
        """Return a function with which a store's driver tells why a container is unhealthy.

        Return None if the container has no driver.
        """
        stores = (store for store in self.driven if name in store.containers)
        return next((partial(store.why_unhealthy, name) for store in stores), None)

    @override
    def describe_gaps(self) -> list[str]:
        services, description = self.services, self.services.description
        proxies = {proxy.name: proxy.why_left_out for one in self.driven for proxy in one.proxies}
        lines = [f"{name}, in some trials: {reason}" for name, reason in proxies.items() if reason]
        lines += self.callers.describe_gaps()
        others = {service_of(name) for name in services.names if not services.known_store(name)}
        others = others.difference(description.driven, proxies, self.untested)
        lines += self.callers.describe_unchecked(others, self.writes.links | self.visited_links)
        lines += [line for client in self.visits.values() for line in client.describe_gaps()]
        lines += self.other_gaps
        lines += [line for store in self.driven for line in store.describe_gaps()]
        of_copy = services.copy.describe_limits() if services.copy else ()
        return [*self.writes.describe_gaps(), *of_copy, *lines]

    @override
    def find_unsaved(self, *, has_failed: bool) -> UnsavedData | None:
        copy = self.services.copy
        has_advice = has_failed or self.edits.has_any or bool(copy and copy.risks)
        unsaved = self.edits.find_unsaved() if has_advice else None
        self.edits.end_test()
        return unsaved

    def save_points(self) -> dict[str, str]:
        """Return, by container, the mount point to which a store saves its data on shutdown."""
        return {name: point for one in self.driven for name, point in one.save_points().items()}

    def used_links(self) -> Mapping[str, str]:
        """Return the protocol of each link that has carried connections or datagrams so far."""
        survey = self.links.survey()
        return {link: survey.wire(link) for link in survey.used()}

    def came(self, link: str) -> str:
        """Describe the kinds of messages seen on a link, or return an empty string."""
        return self.links.survey().describe_messages(link)

    def untouched(
        self,
        link: str,
        toxic_type: str,
        *,
        direction: Direction = Direction.UP,
        attributes: Mapping[str, Any] | None = None,
    ) -> str:
        """Describe any traffic on a link that a given type of network fault would not affect.

        Return "" if there is none. The fault's `attributes` may limit it to either TCP or UDP, so
        that it misses the other.
        """
        return self.links.survey().describe_untouched(link, toxic_type, direction, attributes or {})

    def server(self, service: str) -> str:
        """Return the name under which a service or a node is counted among the damaged servers.

        In a replicated system, such as a database with several nodes, that is the container's name.
        Otherwise it is the service's name, so that all its containers count as one server.
        """
        container = container_of(without_port(service))
        return container if self.services.description.describes_cluster else service_of(container)

    def exits(self) -> tuple[Exit, ...]:
        """Return the exits of containers so far, each with the last line of its log."""
        for exit in self.services.exits()[len(self._exits) :]:
            self._exits.append(msgspec.structs.replace(exit, words=self.services.last_line(exit)))
        return tuple(self._exits)

    def away(self) -> tuple[str, ...]:
        """Return a message for each container that a test has stopped or paused on purpose."""
        if any(map(self.services.ended, self.services.names)):
            with suppress(EngineError):  # `exits` reports an engine that is gone
                self.services.replacements.catch_up()
        return tuple(
            f"{name} is not in service"
            for name in self.services.names
            if self.services.is_down_on_purpose(name)
        )

    def doubts(self) -> tuple[str, ...]:
        """Return a message for each fault still in effect: in the proxy, or on a container.

        The proxy's toxics that only record traffic are ignored.
        """
        doubts = [line for line in self.proxy.doubts() if " toxic observe-" not in line]
        return (*doubts, *self.away())

    def watch_host(self) -> HostWatch:
        """Return a monitor that notices when this machine or straybit's proxy stalls."""
        return HostWatch(STALL_S, proxy=self.proxy, has_company=self.test.has_company)

    def names(self) -> list[str]:
        """Return the names of all containers and nodes."""
        containers = self.services.names
        return list(dict.fromkeys([*containers, *map(self.node_of, containers)]))

    def terminate(self, name: str) -> None:
        """Stop the containers of a service or a node gracefully."""
        self.services.stop_together(self.containers_of(name), is_patient=True)

    def start(self, name: str, *, wait: bool = False) -> None:
        """Start the containers of a service or a node.

        With `wait`, restart them instead, which waits until they are healthy.
        """
        if wait:
            self.restart(name)
            return
        with _without_verdict_if_lost():
            self.services.start_together(self.containers_of(name))

    def kill(self, *names: str) -> None:
        """Kill the containers of services or nodes. Raises FlipIdError if one has exited."""
        containers = self.containers_of(*names)
        for container in containers:
            if self.services.ended(container) is not None:
                raise FlipIdError(f"{container} cannot be killed: it has already exited")
        self.services.kill(*containers)

    def pause(self, *names: str) -> None:
        """Pause the containers of services or nodes."""
        self.services.pause(*self.containers_of(*names))

    def unpause(self, name: str) -> None:
        """Resume the paused containers of a service or a node."""
        for container in self.containers_of(name):
            self.services.unpause(container)

    def restart(self, name: str) -> None:
        """Restart the containers of a service or a node."""
        with _without_verdict_if_lost():
            self.services.restarts.restart(self.containers_of(name))

    def instance_of(self, name: str) -> str:
        """Return an id for a service's or node's containers, which changes when one is replaced."""
        return " ".join(map(self.services.replacements.started_id, self.containers_of(name)))

    def cut(
        self, pairs: Collection[tuple[str, str]], *, rate: float = 1.0
    ) -> AbstractContextManager[Callable[[], int]]:
        """Drop packets from the first to the second service of each pair, during a `with` block.

        See `cut_packets`.
        """
        return cut_packets(self.require_attachment().sidecars, pairs, rate=rate)

    def require_attachment(self) -> Attachment:
        """Return the proxies that straybit has attached to the containers, for a fault's use.

        Only they can drop packets. Raises FlipIdError if straybit could not attach on this Docker
        engine.
        """
        proxies = self.services.proxies
        if not isinstance(proxies, Attachment):
            raise FlipIdError(
                "dropping packets needs proxies that are attached to the containers, "
                "and straybit cannot attach on this engine. See `straybit doctor`."
            )
        return proxies

    def containers_of(self, *services: str) -> list[str]:
        """Return the containers of services or nodes. Raises FlipIdError if one has none."""
        self.services.replacements.catch_up()
        containers = [name for service in services for name in self._find_containers(service)]
        return list(dict.fromkeys(containers))

    def _find_containers(self, service: str) -> list[str]:
        names = self.services.names
        containers = [name for name in names if service in (self.node_of(name), service_of(name))]
        if not containers:
            suggestion = suggest_alternatives(service, names, "there are")
            raise FlipIdError(f"no service {service!r} is running; {suggestion}")
        return containers


@contextmanager
def _without_verdict_if_lost() -> Iterator[None]:
    try:
        yield
    except LostContainerError as error:
        raise InvalidTrial(str(error)) from None


def _is_upload(message: CapturedMessage) -> bool:
    if (message.wire, message.kind) != ("http1", "request"):
        return False
    return any(field.name == "body" and field.length != 0 for field in message.fields)
