"""Whether the `callers` of the description work.

Theory of operation.
The proxies record their links to the stores, and can read a connection only from its first byte.
So `prepare` closes the older ones, and restarts a service that does not get over that.
From a trial's first fault on, nothing is restarted.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.errors import TargetError
from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.requests import SETTLE_S
from straybit.targets.compose.callers.traffic import CallerTraffic, why_get_fails
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import SUBSCRIBE, CallerSettings
from straybit.targets.compose.network.node_names import ALL_LINKS
from straybit.targets.compose.network.traffic import link_ends
from straybit.waiting import waiting_for

RECONNECT_S = 12.0
"""How long a service may take to work before a trial. Then it is restarted."""
RECENT_S = 3.0
"""Before a trial, a request of this age still counts."""


class CallerWatch:
    """Methods raise BackendError and ProxyError."""

    def __init__(self, services: ComposeServices, links: ComposeLinks) -> None:
        self._services = services
        self._links = links
        self._description = services.description
        self._health = ContainerHealth(services)
        self._traffic = CallerTraffic(services, links.server, self._description.callers)
        self._broken: set[str] = set()
        self.left_out: dict[str, str] = {}
        """The containers that some trials have not checked, each with the first reason."""

    def _settings_of(self, container: str) -> CallerSettings:
        return self._description.callers[service_of(container)]

    @property
    def _containers(self) -> list[str]:
        """A consumer has nothing to acknowledge while its producer fails, so it comes later."""

        def is_consumer(name: str) -> bool:
            return any(
                "acknowledge" in kinds for kinds in self._settings_of(name).requests.values()
            )

        names = (
            name for name in self._services.names if service_of(name) in self._description.callers
        )
        return sorted(names, key=is_consumer)

    def _services_of(self, store: str) -> list[str]:
        settings = self._description.stores[store]
        return [*settings.nodes, *settings.proxies]

    # -- before a trial ----------------------------------------------------------------------------

    def learn(self) -> None:
        """Raise TargetError unless all work."""
        for service in self._description.callers.keys() - set(self._services.names):
            raise TargetError(f"callers: {service} is not running. Start it, or remove it there.")
        self.prepare()
        for name, reason in self.left_out.items():
            raise TargetError(
                f"Without any fault, {reason}. Make it work, or change callers.{service_of(name)}."
            )

    def prepare(self) -> None:
        """Leave out those that an earlier fault has broken for good, so that the rest is tested."""
        if not self._description.callers:
            return
        since = LIVE.now() - RECENT_S
        if self._record_links():
            since = LIVE.now()
        for name in self._containers:
            with waiting_for(f"{name} to use its store"):
                problems = self._bring_back(name, since)
            self._broken.discard(name)
            if problems:
                self._broken.add(name)
                self.left_out.setdefault(name, problems[0])

    def _record_links(self) -> bool:
        """Return whether that has closed connections."""
        links, traffic = self._links, self._traffic
        pairs = {
            (caller, callee)
            for caller, settings in self._description.callers.items()
            for store in settings.requests
            for callee in self._services_of(store)
        }
        wanted = [link for link in links.server.proxies() if link_ends(link) in pairs]
        traffic.read()
        new = [one for one in wanted if traffic.has_gap or not links.observed & {one, ALL_LINKS}]
        traffic.has_gap = False
        for link in new:
            links.observe(link)
            links.server.cut(link)
        return bool(new)

    def _bring_back(self, name: str, since: float) -> tuple[str, ...]:
        services = self._services
        wait = partial(
            await_no_problems,
            lambda: sentences(self._find_problems(name, since)),
            LIVE,
            every_s=SETTLE_S,
        )
        if name in self._broken:
            return wait(RECENT_S)
        is_fragile = service_of(name) in services.fragile
        if not wait(RECENT_S if is_fragile else RECONNECT_S):
            return ()
        services.restart_fragile(service_of(name))
        return wait(services.start_timeout_s)

    # -- after its faults --------------------------------------------------------------------------

    def probes(self, since: float) -> list[HealthProbe]:
        """Return one for each container. Its stores have worked from `since`."""
        return [
            HealthProbe("callers", partial(self._probe, name, since), dependent=name)
            for name in self._containers
            if name not in self._broken
        ]

    def _probe(self, name: str, since: float) -> list[Problem]:
        problems = self._find_problems(name, since)
        self._services.stalled.discard(name)
        if problems:
            self._services.stalled.add(name)
        return problems

    def _find_problems(self, name: str, since: float) -> list[Problem]:
        services, settings = self._services, self._settings_of(name)
        if (status := services.status(name)) != "running":
            exit = services.ended(name)
            last_words = f'; its last log line: "{services.last_line(exit)}"' if exit else ""
            return [Problem.down(name, f"is {status}{last_words}")]
        if failure := self._health.failure_of(name):
            return [failure]
        if settings.target and (reason := why_get_fails(services, name, *settings.target)):
            return [Problem(ProblemKind.FAILED_REQUEST, reason, name)]
        problems = list(self._find_missing_requests(name, since))
        if problems and self._traffic.has_gap:
            self.left_out.setdefault(name, f"{name} sent more than the proxies can record")
            return []
        if problems and self._traffic.bypasses_proxies(name):
            services.proxies.close_gaps()
        return problems

    def _find_missing_requests(self, name: str, since: float) -> Iterator[Problem]:
        log, caller = self._traffic.read(), self._traffic.node_of(name)
        for store, kinds in self._settings_of(name).requests.items():
            callees = self._traffic.nodes_of(self._services_of(store))
            working = log.working_kinds(caller, callees, since=since)
            if not (missing := [kind for kind in kinds if kind not in working]):
                continue
            lacking = " or ".join(f"`{kind}`" for kind in missing)
            line = f"{name} has made no successful {lacking} request to {store}"
            if SUBSCRIBE in missing:
                line = f"{name} has no subscription in {store}"
            requests = log.requests(caller, since=since)
            if failed := [one for one in requests if one.error and one.callee in callees]:
                line += f"; {failed[-1].callee} answers it with the error {failed[-1].error}"
            yield Problem(ProblemKind.FAILED_REQUEST, line, name)
