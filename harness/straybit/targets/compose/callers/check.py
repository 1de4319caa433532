"""Whether one container of the application works."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.gaps import Gap
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.values import name_change
from straybit.chaos.workload.recorder import describe_error
from straybit.targets.compose.callers.answers import PageAnswer, PageBaseline
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.callers.ports import listening_ports
from straybit.targets.compose.callers.proof import START_S, RequestProof
from straybit.targets.compose.callers.requests import RequestLog
from straybit.targets.compose.callers.traffic import CallerTraffic
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import ANY, SUBSCRIBE, Page

STEADY_S = 3.0
"""How long a container without any other check must have been running. It may be about to exit."""
MIN_SAVING_S = 1.0
"""About how long it takes to find out which requests to stores a web page causes."""


class ServiceCheck:
    """Checks whether one container of a caller works, in three steps.

    Its `find_` methods check in turn that the container runs and listens, that its health check and
    web pages work, and that it sends requests to its stores. They raise BackendError.

    `gaps` has a reason for each thing that could not be checked. `new_titles` has a gap for each
    web page whose title has changed with a new image of the service.
    """

    def __init__(
        self, name: str, services: ComposeServices, *, traffic: CallerTraffic, pages: PageClient
    ) -> None:
        self.name = name
        self.settings = services.description.callers[service_of(name)]
        self.gaps: dict[str, None] = {}
        self.new_titles: dict[Page, Gap] = {}
        self._services = services
        self._traffic = traffic
        self._client = pages
        self._health = ContainerHealth(services)
        self._proof = RequestProof()
        self._baselines: dict[Page, PageBaseline] = {}
        self._baselines_by_image: dict[str, dict[Page, PageBaseline]] = {}
        self._image = ""
        self._left_to_healthcheck: set[tuple[str, str]] = set()
        self.started_at = -math.inf
        """When the container had last started, at the last call of `find_absence`."""

    @property
    def is_telling(self) -> bool:
        """Whether a caller's probes test more than that its container runs."""
        settings = self.settings
        has_health = self._health.has_command(self.name)
        return bool(settings.ports or settings.get or settings.requests or has_health)

    def services_of(self, store: str) -> list[str]:
        """Return the services that run a store's nodes, and the balancers in front of them."""
        settings = self._services.description.stores[store]
        return [*settings.nodes, *settings.proxies]

    # -- it runs -----------------------------------------------------------------------------------

    def find_absence(self) -> list[Problem]:
        """Return a problem if a caller's container is not running, or not listening on a port."""
        services, name = self._services, self.name
        details = services.application.inspect(services.id_of(name))
        if details is None or details.state.status != "running":
            status = details.state.status if details else "gone"
            exit = services.ended(name)
            line = services.last_line(exit) if exit and name not in services.left_down else ""
            last_words = f'; its last log line: "{line}"' if line else ""
            return [Problem.down(name, services.describe_status(name, status) + last_words)]
        self.started_at = services.clock.from_unix(details.state.started_unix)
        self._image = details.image
        if not self.is_telling and LIVE.now() < self.started_at + STEADY_S:
            return [Problem.down(name, f"has not kept running for {STEADY_S:g} s")]
        listening = listening_ports(services, name) if self.settings.ports else set()
        closed = (port for port in self.settings.ports if port not in listening)
        return [Problem.down(name, f"does not listen on port {port}") for port in closed]

    # -- it answers --------------------------------------------------------------------------------

    def find_failures(self) -> list[Problem]:
        """Return a problem if a caller fails its health check, or serves a web page wrongly.

        A page is wrong if it cannot be fetched, or if its reply differs from the one without a
        fault.
        """
        if failure := self._health.failure_of(self.name):
            return [failure]
        for page in self.settings.pages:
            if reason := self._why_page_fails(page):
                return [Problem(ProblemKind.FAILED_REQUEST, reason, self.name)]
        return []

    def _why_page_fails(self, page: Page) -> str:
        try:
            answer = self._client.get(self.name, page)
        except OSError as error:
            return f"GET {page.path} fails on {self.name}: {describe_error(error)}"
        if page in self._baselines:
            change = self._describe_change(page, answer)
        else:
            change = f"status {answer.status}" if answer.is_failure else ""
            if answer.is_refusal and self._is_from_proxy(page, answer):
                change = f"status {answer.status}, as if it had no route for {page}"
        return f"{self.name} answers GET {page.path} with {change}" if change else ""

    def _describe_change(self, page: Page, answer: PageAnswer) -> str:
        """Describe how a web page's reply differs from the one without a fault, or return "".

        If the container has a new image, a changed title may be harmless new wording, or may mean
        that an installer is shown. Only the user can tell, so that is recorded as a gap.
        """
        if baseline := self._baselines_by_image.get(self._image, {}).get(page):
            return baseline.describe_change(answer)
        baseline = self._baselines[page]
        if change := baseline.describe_change(answer, compares_title=False):
            return change
        self.new_titles.pop(page, None)
        if change := baseline.describe_change(answer):
            name = name_change(service_of(self.name), f"title:{page.path}")
            sentence = f"With its new image, {self.name} answers GET {page.path} with {change}."
            self.new_titles[page] = Gap(name, sentence)
        return ""

    def _is_from_proxy(self, page: Page, answer: PageAnswer) -> bool:
        return not answer.is_throttled and self._client.is_from_proxy(self.name, page, answer)

    def visit_pages(self) -> None:
        """Request a caller's web pages, only to make it send requests to its stores."""
        for page in self.settings.pages:
            self._why_page_fails(page)

    def forget_pages(self) -> None:
        """Forget the usual replies of a caller's web pages, since a test may have changed them.

        Any reply that is no server error is then accepted.
        """
        self._baselines = {}

    def learn_pages(self) -> None:
        """Request a caller's web pages, and keep the replies for comparison after a fault."""
        for page in self.settings.pages:
            with suppress(OSError):  # it must then at least answer without a failure
                answers = [self._client.get(self.name, page) for _ in range(2)]
                if any(answer.is_failure or answer.is_throttled for answer in answers):
                    continue
                if not any(self._is_from_proxy(page, answer) for answer in answers):
                    self._baselines[page] = PageBaseline(*answers)
        self._baselines_by_image[self._image] = self._baselines
        self._name_unchecked_sites()
        answers = [baseline.first for baseline in self._baselines.values()]
        if answers and all(answer.is_refusal for answer in answers):
            self._add_gap(
                f"its `get` has status {answers[0].status} even without a fault, which only shows "
                "that a server is there. Name a page that works"
            )

    def _name_unchecked_sites(self) -> None:
        """Record a gap for each service behind a reverse proxy that none of the probed pages tests.

        A web page only shows that the proxy reaches a service if its reply without a fault is
        known.
        """
        sites = (self._client.site_of(self.name, page) for page in self._baselines)
        checked = {site.service for site in sites if site}
        callers = self._services.description.callers
        for site in self._client.sites:
            is_needed = site.service in callers and not callers[site.service].optional
            if site.proxy == service_of(self.name) and is_needed and site.service not in checked:
                checked.add(site.service)
                self._add_gap(
                    f"no page of its `get` shows that it reaches {site.service}. "
                    f"Name one of {site} that only {site.service} can answer"
                )

    def _add_gap(self, reason: str) -> None:
        self.gaps[f"{self.name}: {reason}."] = None

    # -- it uses its stores ------------------------------------------------------------------------

    def learn_healthcheck(self, visit_pages: Callable[[], None]) -> None:
        """Find out, once, which requests to stores come from a container's Docker `healthcheck`.

        Those are no evidence that the service itself works. A request that the service also sends
        to serve a web page does count as evidence.
        """
        if self._proof.of_healthcheck is not None or not self.settings.requests:
            return
        trace = Counter[str]()
        if self._health.has_healthcheck(self.name):
            trace = self._traffic.trace(self.name, partial(self._health.failure_of, self.name))
        if trace:
            trace -= self._traffic.trace(self.name, visit_pages)
        self._proof.of_healthcheck = trace

    def learn_requests(self, visit_pages: Callable[[], None]) -> None:
        """Learn which requests a newly started caller sends to its stores to serve its web pages.

        Its other early requests may only be part of its start-up, and are no evidence that it
        works.
        """
        if LIVE.now() < self.started_at + START_S - MIN_SAVING_S:
            self._proof.add_usual(self._traffic.find_caused(self.name, visit_pages))

    def trust_healthcheck(self, since: float) -> None:
        """Count a `healthcheck`'s requests to a store if its caller sends none of that kind itself.

        This applies to the kinds of request that the description expects. Such requests are weak
        evidence that the caller works, so each kind is recorded as a gap.
        """
        for store, kinds in self.settings.requests.items():
            own = self._working_kinds(store, since)
            with_healthcheck = self._working_kinds(store, since, trusts_healthcheck=True)
            for kind in with_healthcheck.intersection(kinds) - own:
                self._left_to_healthcheck.add((store, kind))
                self._add_gap(
                    f"only its `healthcheck` sends `{kind}` requests to {store}, perhaps on a "
                    "connection of its own. Name a page that does so in `get`"
                )

    def find_missing_requests(self, since: float, *, may_close: bool = True) -> list[Problem]:
        """Return a problem for each store that a caller does not use as the description says.

        The description lists kinds of request, such as reads. Only requests that began after
        `since` and succeeded count. A connection that bypasses straybit's proxies is closed if
        `may_close` allows it, and otherwise counts as use of the store.
        """
        problems = {store: self._find_missing(store, since) for store in self.settings.requests}
        if any(problems.values()) and self._traffic.has_gap:
            self._add_gap("in some trials, it sent more than the proxies can record")
            return []
        bypassed = self._traffic.bypassed(self.name) if any(problems.values()) else set()
        unseen = [one for one in problems if bypassed.intersection(self.services_of(one))]
        if unseen and may_close:
            self._services.proxies.close_gaps()
        for store in () if may_close else unseen:
            if problems.pop(store):
                self._add_gap(
                    f"in some trials, it connected to {store} before straybit's proxy was back, "
                    "so only that connection was seen, and not its requests"
                )
        return list(filter(None, problems.values()))

    def _find_missing(self, store: str, since: float) -> Problem | None:
        if self._has_shown_all(store, since):
            self._traffic.keep_up(since)  # another container may still need it
            return None
        working = self._working_kinds(store, since)
        if trusted := {kind for own, kind in self._left_to_healthcheck if own == store}:
            working |= trusted & self._working_kinds(store, since, trusts_healthcheck=True)
        if not (missing := [kind for kind in self.settings.requests[store] if kind not in working]):
            return None
        lacking = " or ".join(f"`{kind}`" for kind in missing)
        line = f"{self.name} has made no successful {lacking} request to {store}"
        if SUBSCRIBE in missing:
            line = f"{self.name} has no subscription in {store}"
        line = "; ".join([line, *self._describe_others(store, since, working)])
        is_connected = missing == [SUBSCRIBE] and len(self.settings.requests[store]) > 1
        kind = ProblemKind.UNSUBSCRIBED if is_connected else ProblemKind.FAILED_REQUEST
        return Problem(kind, line, self.name)

    def _has_shown_all(self, store: str, since: float) -> bool:
        """Return whether a caller has sent a store each kind of request that the description lists.

        Only the traffic parsed so far counts. A subscription to a broker does not, since it may
        have ended.
        """
        shown = self._kinds_in(self._traffic.log, store, since) - {SUBSCRIBE}
        return shown.issuperset(self.settings.requests[store])

    def _describe_others(self, store: str, since: float, working: set[str]) -> Iterator[str]:
        """Describe a caller's other requests to a store, to explain why an expected one is missing.

        If any request has succeeded, the errors of requests of no particular kind are left out.
        Many client libraries begin with an optional request that older servers refuse.
        """
        traffic = self._traffic
        callees = traffic.nodes_of(self.services_of(store))
        requests = traffic.read(since).requests(traffic.node_of(self.name), since=since)
        requests = [one for one in requests if one.callee in callees]
        has_success = not all(one.error for one in requests)
        failed = [one for one in requests if one.error and (one.kind != ANY or not has_success)]
        if failed:
            yield f"{failed[-1].callee} answers it with the error {failed[-1].error}"
        elif ANY in working:
            kinds = sorted(working - {ANY}) or [ANY]
            yield f"only {' and '.join(f'`{kind}`' for kind in kinds)} requests succeed"
        elif ANY in self._working_kinds(store, since, trusts_healthcheck=True):
            yield "only those of its `healthcheck` succeed"

    def _working_kinds(
        self, store: str, since: float, *, trusts_healthcheck: bool = False
    ) -> set[str]:
        log = self._traffic.read(since)
        return self._kinds_in(log, store, since, trusts_healthcheck=trusts_healthcheck)

    def _kinds_in(
        self, log: RequestLog, store: str, since: float, *, trusts_healthcheck: bool = False
    ) -> set[str]:
        traffic = self._traffic
        caller = traffic.node_of(self.name)
        counts = self._proof.select(
            log, caller, started=self.started_at, trusts_healthcheck=trusts_healthcheck
        )
        callees = traffic.nodes_of(self.services_of(store))
        return log.working_kinds(caller, callees, since=since, counts=counts)
