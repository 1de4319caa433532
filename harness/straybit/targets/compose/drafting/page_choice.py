"""Choose the pages of a service that the tests will ask for."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial

from straybit.backends.clock import LIVE
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.description.sites import Site
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.page_hints import paths_in_command
from straybit.targets.compose.drafting.page_search import POLL_S, PageSearch, Visit
from straybit.targets.compose.drafting.store_use import MayWriteError, StoreUse
from straybit.waiting import waiting_for

ROUTE_S = 10.0
"""How long after its start a service may lack its route. Traefik reloads at most every 2 s."""
MAX_WALKS = 6
"""How many pairs of a route and a port are searched for one service."""


class PageChoice:
    """Chooses the web pages that drafted tests request to see whether a service works.

    The requests to stores that those pages cause are recorded in `use`. Methods raise BackendError
    and ProxyError.
    """

    def __init__(self, neighbours: Neighbours, use: StoreUse) -> None:
        self._neighbours = neighbours
        self._services = neighbours.services
        self._client = neighbours.pages
        self._use = use
        self.writers: dict[str, str] = {}
        """In place, why each service gets no more GETs: an earlier one may have changed data."""
        self._with_logins: set[str] = set()
        """The services whose OpenAPI file has GETs that need a login."""

    def find_pages(self, name: str) -> list[Page]:
        """Return the web pages that tests should request to see whether a service works.

        For a reverse proxy, those are pages of the services behind it.
        """
        is_copy = self._services.copy is not None
        if not (is_copy or self._use.can_see_writes(name)) or name in self.writers:
            return []
        neighbours = self._neighbours
        published = self._client.published_ports(name)
        ports = [one for one in neighbours.lasting_ports(name) if neighbours.speaks_http(name, one)]
        ports.sort(key=lambda port: port not in published)
        chosen: list[Visit] = []
        try:
            for service in dict.fromkeys(site.service for site in self._sites_of(name)):
                chosen += self._choose_behind(name, service, ports)
            for port in () if chosen else ports:
                is_wanted = is_copy and (port in published or not chosen)
                search = self._search(name, Page(port), ports, answering=name)
                is_way_in = port in published and not self._sites_of(name)
                chosen += self._choose(
                    name, search, needs_success=is_wanted, is_way_in=is_way_in, earlier=chosen
                )
        except MayWriteError as error:
            self.writers[name] = str(error)
        return [visit.page for visit in chosen]

    def why_unchecked(self, name: str) -> str:
        """Return why no web page of a service was found that uses its store, if known, or ""."""
        if name in self._with_logins:
            return (
                "no page that init has tried reaches that without a login. "
                "To log in, give the visitor `prepare` and `healthy`"
            )
        return self.writers.get(name, "")

    # -- through a proxy ---------------------------------------------------------------------------

    def unreached_sites(self, proxy: str, pages: Collection[Page]) -> list[Site]:
        """Return a reverse proxy's routes to the services that no given web page is routed to."""
        reached = (self._client.site_of(proxy, page) for page in pages)
        services = {site.service for site in reached if site}
        first_sites = {site.service: site for site in reversed(self._sites_of(proxy))}
        return [first_sites[service] for service in sorted(first_sites.keys() - services)]

    def _sites_of(self, proxy: str) -> list[Site]:
        return [site for site in self._client.sites if site.proxy == proxy]

    def _choose_behind(self, proxy: str, service: str, ports: Sequence[int]) -> list[Visit]:
        """Choose the web pages that tests request to reach a service through a reverse proxy.

        This tries each route on each port, until one leads to a page with content.
        """
        sites = [site for site in self._sites_of(proxy) if site.service == service]
        fronts = [site.page_on(port) for site in sites for port in ports]
        is_copy = self._services.copy is not None
        if is_copy:
            self._await_route(proxy, service, fronts)
            fronts.sort(key=lambda front: not self._is_routed(proxy, front))
        chosen: list[Visit] = []
        for front in fronts[:MAX_WALKS]:
            search = self._search(proxy, front, ports, answering=service)
            chosen += self._choose(
                service, search, needs_success=is_copy, is_way_in=True, earlier=chosen
            )
            if any(visit.is_success for visit in chosen):
                break
        return chosen

    def _await_route(self, proxy: str, service: str, fronts: Sequence[Page]) -> None:
        started_at = max(map(self._services.started_at, (proxy, service)))
        timeout_s = max(0.0, started_at + ROUTE_S - LIVE.now())
        is_routed = partial(self._is_routed, proxy)
        with waiting_for(f"{proxy} to find {service}", timeout_s):
            LIVE.wait_until(lambda: any(map(is_routed, fronts)), timeout_s, every_s=POLL_S)

    def _is_routed(self, proxy: str, page: Page) -> bool:
        with suppress(OSError):
            answer = self._client.get(proxy, page)
            return not (answer.is_failure or self._client.is_from_proxy(proxy, page, answer))
        return False

    # -- one walk ----------------------------------------------------------------------------------

    def _search(
        self, name: str, front: Page, ports: Collection[int], *, answering: str
    ) -> PageSearch:
        services = self._services
        running = (one for one in self._use.behind(answering) if one in services.names)
        checks = (services.details[one].config.healthcheck.test for one in running)
        hints = [path for check in checks for path in paths_in_command(check)]
        guard = None if services.copy else partial(self._use.require_reads, name)
        return PageSearch(self._client, name, front=front, ports=ports, hints=hints, guard=guard)

    def _choose(
        self,
        name: str,
        search: PageSearch,
        *,
        needs_success: bool,
        is_way_in: bool,
        earlier: Collection[Visit] = (),
    ) -> list[Visit]:
        """Choose which of a service's web pages the drafted tests request as probes.

        They are the front page, one with content, and each that makes the service send a new kind
        of request to a store.
        """
        chosen: list[Visit] = []
        refusals: list[Visit] = []
        visits = search.walk()
        while needs_success or self._use.has_unreached_store(name):
            if (visit := next(visits, None)) is None:
                break
            if visit.page in (one.page for one in earlier):
                needs_success &= not visit.is_success
                continue
            is_front = visit.page == search.front and not visit.answer.is_refusal
            is_wanted = needs_success and (is_front or visit.is_success)
            if self._use.add_causes(name, visit.periods) or is_wanted:
                chosen.append(visit)
                needs_success &= not visit.is_success
            elif visit.answer.is_refusal:
                refusals.append(visit)
        if search.api.with_login and self._services.copy:
            self._with_logins.add(name)
        # Behind a proxy, even "not found" shows that the service which says so is there.
        return chosen or (refusals[:1] if is_way_in and needs_success and not earlier else [])
