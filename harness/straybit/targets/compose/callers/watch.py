"""Check that the description's `callers` work, and that the visitor's requests succeed.

Theory of operation.
The proxies record their links to the stores, and can read a connection only from its first byte.
So `prepare` closes the older ones, and restarts a service that does not get over that.
From a trial's first fault on, nothing is restarted.

A round of probes takes each step of the checks for all services, before the next step.
Within a step, a service comes after those that it calls. So the first failure is nearest to the
cause, and the pages of a front have caused the requests of the services behind it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cached_property, partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.errors import TargetError
from straybit.chaos.gaps import Gap
from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.chaos.history.visitor import APPLICATION, VISITOR
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.check import ServiceCheck
from straybit.targets.compose.callers.coverage import describe_unchecked
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.callers.proof import START_S
from straybit.targets.compose.callers.requests import SETTLE_S
from straybit.targets.compose.callers.traffic import CallerTraffic
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import ComposeLink, callees_first
from straybit.targets.compose.network.node_names import ALL_LINKS
from straybit.targets.compose.network.traffic import link_ends
from straybit.waiting import waiting_for

RECONNECT_S = 12.0
"""How long a service may take to work before a trial. Then it is restarted."""
RECENT_S = 3.0
"""How old a request may be and still count in the check before a trial."""
PERIOD_S = 6.0
"""The longest time between two requests of a kind that a service sends by itself."""
_PROBE = "callers"


class CallerWatch:
    """Checks before and during trials that the callers work, and the visitor's requests succeed.

    Each function in `visits` replays one recorded visit, with a login that is newer than the time
    passed to it, and returns any failure. Methods raise BackendError and ProxyError.
    """

    def __init__(
        self,
        services: ComposeServices,
        links: ComposeLinks,
        visits: Sequence[Callable[[float], str]] = (),
    ) -> None:
        self._visits = visits
        self._services = services
        self._recorder = links
        self._health = ContainerHealth(services)
        self._traffic = CallerTraffic(services, links.server, services.description.callers)
        self._broken: dict[str, str] = {}
        """The callers that did not work before the last trial, each with the reason."""
        self._left_out: dict[str, str] = {}
        self._with_connections: set[str] = set()
        """The services whose connections straybit has closed."""
        self._prepared_at = 0.0
        """When `prepare` has last ended; 0 until then."""
        self._last_checks: list[Callable[[str], list[Problem]]] = []

    @cached_property
    def _checks(self) -> list[ServiceCheck]:
        """One checker for each container of a caller, in the order in which they are probed.

        A service comes after those that it calls. A consumer of a queue comes last, since it has
        nothing to acknowledge while its producer fails.
        """
        services = self._services
        if not services.description.callers:
            return []
        pages = PageClient(services)
        names = [
            name for name in services.names if service_of(name) in services.description.callers
        ]
        checks = [
            ServiceCheck(name, services, traffic=self._traffic, pages=pages) for name in names
        ]
        ranks = {name: rank for rank, name in enumerate(callees_first(self.links))}

        def place(check: ServiceCheck) -> tuple[bool, int]:
            is_consumer = any("acknowledge" in kinds for kinds in check.settings.requests.values())
            return is_consumer, ranks.get(service_of(check.name), 0)

        return sorted(checks, key=place)

    @property
    def _needed(self) -> list[ServiceCheck]:
        return [check for check in self._checks if not check.settings.optional]

    @property
    def _has_visitor(self) -> bool:
        return bool(self._visits) or self._has_visitors_command

    @property
    def _has_visitors_command(self) -> bool:
        return self._services.is_visitor(VISITOR) and VISITOR in self._services.description.healthy

    @cached_property
    def _guessed_links(self) -> set[ComposeLink]:
        return set(self._services.application.guess_links())

    @property
    def links(self) -> set[ComposeLink]:
        """The links between services that were used, or that the compose file suggests."""
        proxies = self._services.proxies
        used = proxies.used | proxies.bypassed if isinstance(proxies, Attachment) else set()
        return used | self._guessed_links

    # -- before a trial ----------------------------------------------------------------------------

    def learn(self) -> None:
        """Raise TargetError unless all callers work without a fault."""
        services = self._services
        for service in services.description.callers.keys() - set(services.names):
            if not services.description.callers[service].optional:
                raise TargetError(
                    f"callers: {service} is not running. Start it, or remove it there."
                )
        if any(check.settings.ports for check in self._needed):
            await_servers(services, services.start_timeout_s)
        self.prepare()
        for name, reason in self._broken.items():
            key = f"callers.{service_of(name)}"
            if name == APPLICATION:
                key = "that" if self._visits else f"healthy.{VISITOR}"
            raise TargetError(f"Without any fault, {reason}. Make it work, or change {key}.")

    def prepare(self) -> None:
        """Get the callers working before a trial, and learn the usual replies of their web pages.

        A caller that an earlier fault has broken for good is left out of the trial, so that the
        others are still tested.
        """
        since = LIVE.now() - RECENT_S
        if self._needed and self._record_links():
            since = LIVE.now()
        for check in self._needed:
            check.forget_pages()
        for check in self._needed:
            with waiting_for(f"{check.name} to work"):
                self._note(check.name, self._bring_back(check, since))
        if self._has_visitor:
            timeout_s = RECENT_S if APPLICATION in self._broken else self._services.start_timeout_s
            with waiting_for("the application to serve the visitor", timeout_s):
                self._note(APPLICATION, _await(self._ask_visitor, timeout_s))
        for check in self._needed:
            check.learn_pages()
        self._prepared_at = LIVE.now()

    def _note(self, name: str, problems: tuple[str, ...]) -> None:
        self._broken.pop(name, None)
        if problems:
            self._broken[name] = problems[0]
            self._left_out.setdefault(name, problems[0])

    def _record_links(self) -> bool:
        """Start recording the traffic from callers to their stores.

        The proxy can only parse a connection from its first byte, so the open ones on newly
        recorded links are closed. Return whether there were any such links.
        """
        links, traffic = self._recorder, self._traffic
        pairs = {
            (service_of(check.name), callee)
            for check in self._needed
            for store in check.settings.requests
            for callee in check.services_of(store)
        }
        wanted = [link for link in links.server.proxies() if link_ends(link) in pairs]
        traffic.read(LIVE.now() - RECENT_S)
        new = [one for one in wanted if traffic.has_gap or not links.observed & {one, ALL_LINKS}]
        traffic.has_gap = False
        if new and isinstance(proxies := self._services.proxies, Attachment):
            open_links = {*proxies.proxied(), *proxies.direct(), *proxies.bypassed}
            self._with_connections.update(link.caller for link in open_links)
        for link in new:
            links.observe(link)
            links.server.cut(link)
        return bool(new)

    def _bring_back(self, check: ServiceCheck, since: float) -> tuple[str, ...]:
        services, service = self._services, service_of(check.name)
        # The user's own container is not restarted on that mere suspicion.
        may_have_lost_store = services.copy is not None and service in self._with_connections

        def find_problems() -> list[Problem]:
            if problems := check.find_absence() or check.find_failures():
                return problems
            check.learn_healthcheck(self._visit_pages)
            if not check.find_missing_requests(since):
                return []
            if not self._prepared_at:
                check.learn_requests(self._visit_pages)
            self._visit_pages()
            if self._has_visitor:
                self._ask_visitor()
            has_had_time = LIVE.now() > max(since, check.started_at + START_S) + PERIOD_S
            if has_had_time and not (may_have_lost_store or self._prepared_at):
                check.trust_healthcheck(since)
            return check.find_missing_requests(since)

        if check.name in self._broken:
            return _await(find_problems, RECENT_S)
        timeout_s = RECENT_S if service in services.fragile else RECONNECT_S
        if not self._prepared_at:  # the requests of a new container do not count yet
            timeout_s += max(0.0, services.started_at(check.name) + START_S - LIVE.now())
        if not _await(find_problems, timeout_s):
            return ()
        services.restart_fragile(service)
        may_have_lost_store = False
        return _await(find_problems, services.start_timeout_s)

    def _visit_pages(self) -> None:
        for check in self._needed:
            check.visit_pages()

    def _ask_visitor(self, since: float = 0.0) -> list[Problem]:
        if self._has_visitors_command and (problem := self._health.failure_of(VISITOR)):
            return [problem]
        if self._visits:  # a service may have restarted by itself, after the end of the fault
            with suppress(BackendError):  # its container is gone
                since = max(since, *map(self._services.started_at, self._services.names))
        failures = filter(None, (find_failure(since) for find_failure in self._visits))
        return [Problem(ProblemKind.UNHEALTHY, failure, output=failure) for failure in failures]

    # -- after its faults --------------------------------------------------------------------------

    def probes(self, since: float) -> list[HealthProbe]:
        """Return the probes that tell whether each caller works again after a fault.

        `since` is the time at which the stores had recovered.
        """
        checks = [check for check in self._needed if check.name not in self._broken]
        probes = [self._probe(one, one.find_absence, is_symptom=one.is_telling) for one in checks]
        probes += [self._probe(one, one.find_failures) for one in checks]
        if self._has_visitor and APPLICATION not in self._broken:
            probes.append(
                HealthProbe("healthy", partial(self._ask_visitor, since), dependent=APPLICATION)
            )
        probes += [
            self._probe(one, partial(self._find_missing_requests, one, since), is_symptom=False)
            for one in checks
        ]
        # An optional service is a dependent, too, so that it may exit.
        return [*probes, *(HealthProbe(_PROBE, list, dependent=name) for name in self.optional)]

    @property
    def optional(self) -> list[str]:
        """The containers of the callers marked `optional`, whose failure is only a warning."""
        callers = self._services.description.callers
        services = {service for service, settings in callers.items() if settings.optional}
        return [name for name in self._services.names if service_of(name) in services]

    def _probe(
        self, check: ServiceCheck, step: Callable[[], list[Problem]], *, is_symptom: bool = True
    ) -> HealthProbe:
        def run() -> list[Problem]:
            if problems := step():
                self._services.stalled.add(check.name)
            return problems

        return HealthProbe(_PROBE, run, is_symptom=is_symptom, dependent=check.name)

    def _find_missing_requests(self, check: ServiceCheck, since: float) -> list[Problem]:
        """Return a problem for each store that a caller has not used again after a fault.

        This is the last of the caller's probes. It may close connections that bypass straybit's
        proxy, except for a restarted service that is known not to recover from a closed connection.
        """
        is_new = check.started_at > self._prepared_at
        is_fragile = service_of(check.name) in self._services.fragile
        self._services.stalled.discard(check.name)
        missing = check.find_missing_requests(since, may_close=not (is_new and is_fragile))
        return missing or [problem for find in self._last_checks for problem in find(check.name)]

    @contextmanager
    def also_checking(self, find_problems: Callable[[str], list[Problem]]) -> Iterator[None]:
        """Add a probe for each caller during the block, which runs if its other probes pass."""
        self._last_checks.append(find_problems)
        try:
            yield
        finally:
            self._last_checks.remove(find_problems)

    def behind(self, name: str) -> list[str]:
        """Return the name of a container, followed by the containers that it calls, except stores.

        Only the containers of the description's `callers` are added. For a name that stands for the
        whole application, return all of those.
        """
        callers = [check.name for check in reversed(self._needed)]
        if name not in self._services.names:
            return callers
        callees = {link.callee for link in self.links if link.caller == service_of(name)}
        return [name, *(other for other in callers if service_of(other) in callees)]

    def has_check(self, name: str) -> bool:
        """Return whether a container belongs to one of the description's `callers`.

        A balancer in front of a store does not.
        """
        return any(check.name == name for check in self._checks)

    def find_problems(self, name: str, since: float) -> list[Problem]:
        """Run all probes of one caller's container outside a trial, and return its problems."""
        check = next(one for one in self._checks if one.name == name)
        self._visit_pages()
        return (
            check.find_absence()
            or check.find_failures()
            or self._find_missing_requests(check, since)
        )

    def describe_unchecked(
        self, services: Collection[str], written: Collection[tuple[str, str]] = ()
    ) -> Iterator[str]:
        """Yield a warning for each service whose recovery from a fault the probes cannot fully see.

        An example is a service that uses a store, although no probe checks that it does so again.
        The links in `written` need no probe, since the workload's writes pass through them.
        """
        only_running = [check.name for check in self._needed if not check.is_telling]
        description = self._services.description
        return describe_unchecked(
            description,
            services,
            self.links if description.callers else (),
            written=written,
            only_running=only_running,
        )

    def list_new_titles(self) -> list[Gap]:
        """Return a gap for each web page whose title changed when its service got a new image."""
        return [gap for check in self._needed for gap in check.new_titles.values()]

    def describe_gaps(self) -> Iterator[str]:
        """Yield a sentence for each gap in the probing of the callers, for the report of a run.

        An example is a caller that some trials have left out.
        """
        yield from (f"{name}, in some trials: {why}" for name, why in self._left_out.items())
        for check in self._needed:
            yield from check.gaps
        for name in filter(self._services.ended, self.optional):
            yield f"{name} did not come back. That is only a warning, because it is `optional`."


def _await(find_problems: Callable[[], list[Problem]], timeout_s: float) -> tuple[str, ...]:
    return await_no_problems(lambda: sentences(find_problems()), LIVE, timeout_s, every_s=SETTLE_S)
