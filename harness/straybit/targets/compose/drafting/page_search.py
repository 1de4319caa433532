"""Crawl the web pages of a service, to find those that show whether the application works.

The search asks the application first, and guesses last:

1. the front page, and the paths of the health checks,
2. the links in their HTML and JSON, and in those of the linked pages,
3. the usual places of an OpenAPI file, and the GETs in it that need no login,
4. the usual paths for health.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from itertools import islice
from urllib.parse import urljoin, urlsplit

from straybit.backends.clock import LIVE
from straybit.quoting import gate
from straybit.targets.compose.callers.answers import PageAnswer, PageBaseline
from straybit.targets.compose.callers.pages import PageBody, PageClient
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.drafting.page_hints import ApiPages, is_harmless, links_in
from straybit.waiting import waiting_for

PATHS = ("/health", "/healthz", "/ready")
"""The usual paths for health, which are the only guesses on the user's own containers."""
MORE_PATHS = (
    *("/readyz", "/health/ready", "/api/health", "/status"),
    "/server/health",  # Directus
    "/actuator/health",  # Spring Boot
    "/healthz/readiness",  # n8n
    "/api/healthz",  # Gitea
    "/status.php",  # Nextcloud
)
OPENAPI_PATHS = (
    *("/openapi.json", "/docs", "/swagger.json", "/api/openapi.json", "/api/v1/openapi.json"),
    "/v3/api-docs",  # Spring Boot
    "/swagger/v1/swagger.json",  # ASP.NET
    "/api-json",  # NestJS
    "/api/schema/?format=json",  # Django REST framework
)
MAX_LINKED_PAGES = 15
MAX_API_PAGES = 25
MAX_WALK_S = 30.0
"""How long a crawl of a service may go on requesting new pages."""
PAGES_AT_ONCE = 5
"""How many pages are requested in a batch.

The requests to stores that a page causes can only be read after a delay, which a batch shares.
"""
TELLING_CHECKS = 3
"""How many times in a row a probe must reach a store. Once may be luck, or fill a cache."""
START_S = 20.0
"""How long the front page may fail, as it does while a service behind it is starting."""
POLL_S = 0.25

Period = tuple[float, float]


@dataclass(frozen=True)
class Visit:
    """A web page that has given the same HTTP `answer` to several GETs, sent during `periods`."""

    page: Page
    answer: PageAnswer
    periods: Sequence[Period]

    @property
    def is_success(self) -> bool:
        """Whether a web page has answered with an HTTP status below 300."""
        return self.answer.status < HTTPStatus.MULTIPLE_CHOICES


class PageSearch:
    """Crawls a service's web pages, starting at `front`, to find some that can serve as probes.

    The service speaks HTTP on `ports`. If it is a reverse proxy, the crawl stays with the service
    behind `front`. `hints` are the URL paths that health checks use.

    On the user's own containers, no link is followed, and `guard` is called with each page and the
    time of its GET. It may raise to end the crawl.
    """

    def __init__(
        self,
        client: PageClient,
        service: str,
        *,
        front: Page,
        ports: Collection[int],
        hints: Sequence[str] = (),
        guard: Callable[[Page, float], None] | None = None,
    ) -> None:
        self.front = front
        self.api = ApiPages()
        """The pages that the service's OpenAPI file lists, once the crawl has found that file."""
        self._client = client
        self._service = service
        self._site = client.site_of(service, front)
        self._ports = ports
        self._hints = hints
        self._guard = guard
        self._asked: set[Page] = set()
        self._links: list[Page] = []
        self._links_left = MAX_LINKED_PAGES
        self._api_pages: Iterator[Page] = iter(())
        self._deadline = 0.0

    def walk(self) -> Iterator[Visit]:
        """Crawl a service, and yield the web pages that answer the same each time.

        Stop iterating to end the crawl.
        """
        hints = list(map(self._page_at, self._hints))
        if self._guard is None and self._site is None:
            with waiting_for(f"{self._service} to answer", START_S):
                LIVE.wait_until(lambda: bool(self._get(self.front)), START_S, every_s=POLL_S)
        self._deadline = LIVE.now() + MAX_WALK_S
        if self._guard:
            for page in (*hints, *map(self._page_at, PATHS), self.front):
                yield from self._visit_all([page])
            return
        yield from self._visit_all([self.front, *hints])
        yield from self._follow_leads()
        for path in (*_beside(self._hints, "openapi.json"), *OPENAPI_PATHS):
            if self.api == ApiPages():
                self._look_for_api(self._page_at(path))
        yield from self._follow_leads()
        yield from self._visit_all(map(self._page_at, (*PATHS, *MORE_PATHS)))

    def _page_at(self, path: str) -> Page:
        """Return the web page for a service's URL path, with its reverse proxy's prefix in front.

        The proxy may strip that prefix, so the service itself does not know it.
        """
        prefix = "" if path.startswith(self.front.path) else self.front.path.rstrip("/")
        return Page.parse(f"{self.front.host}:{self.front.port}{prefix}{path}")

    # -- where pages lead --------------------------------------------------------------------------

    def _follow_leads(self) -> Iterator[Visit]:
        while pages := self._take_links() or list(self._api_pages):
            yield from self._visit_all(pages)

    def _take_links(self) -> list[Page]:
        """Return the linked web pages to crawl next; URLs that differ only in ids count once."""
        shapes = set(map(_shape_of, self._asked))
        pages: list[Page] = []
        for page in filter(self._may_ask, self._links):
            if _shape_of(page) not in shapes and len(pages) < self._links_left:
                shapes.add(_shape_of(page))
                pages.append(page)
        self._links_left -= len(pages)
        self._links = []
        return pages

    def _look_for_api(self, page: Page) -> None:
        """Read a service's OpenAPI file from a web page that is that file, or that links to it."""
        answer = self._get(page) if self._may_ask(page) else None
        if answer and not self._read_api(answer) and "html" in answer.media_type:
            links = (link for link in links_in(answer) if link not in answer.links)
            for file in islice(self._resolve(page, links), 1):
                if content := self._get(file):
                    self._read_api(content)

    def _read_api(self, answer: PageAnswer) -> bool:
        if (api := ApiPages.read(answer)) is None:
            return False
        self.api = api
        paths = (path for path in api.public if path.startswith("/") and is_harmless(path))
        self._api_pages = islice(map(self._page_at, paths), MAX_API_PAGES)
        return True

    def _note_leads(self, visit: Visit) -> None:
        if self._guard is None and not self._read_api(visit.answer):
            links = links_in(visit.answer)
            self._links += self._resolve(visit.page, links, location=visit.answer.location)

    def _resolve(self, page: Page, links: Iterable[str], *, location: str = "") -> Iterator[Page]:
        """Yield the pages that a web page links to, if they are on its service and safe to GET.

        A link with a query is skipped, since that often has a token. A redirection may reveal the
        host name that the service expects.
        """
        scheme = "https" if self._client.speaks_tls(self._service, page) else "http"
        for link in links:
            with suppress(ValueError):
                url = urlsplit(urljoin(f"{scheme}://{page.host}:{page.port}{page.path}", link))
                linked = Page.parse(url._replace(query="", fragment="").geturl())
                port = self._client.inner_port(self._service, linked.port)
                is_own = linked.host == page.host and not url.query
                if is_own and link != location and port not in self._ports:
                    port = page.port  # a service behind a proxy does not know its public port
                if port in self._ports and (is_own or link == location) and is_harmless(url.path):
                    yield replace(linked, port=port)

    # -- requests ----------------------------------------------------------------------------------

    def _may_ask(self, page: Page) -> bool:
        has_secret = gate.mask_known(page.path) != page.path  # a draft would show it
        site = self._client.site_of(self._service, page)
        is_inside = self._site is None or (site is not None and site.service == self._site.service)
        is_in_time = LIVE.now() < self._deadline
        return is_inside and is_in_time and not has_secret and page not in self._asked

    def _visit_all(self, pages: Iterable[Page]) -> Iterator[Visit]:
        waiting = filter(self._may_ask, pages)
        answering = filter(None, map(self._visit, waiting))
        while visits := list(islice(answering, PAGES_AT_ONCE)):
            for visit in visits:
                self._note_leads(visit)
            yield from visits

    def _visit(self, page: Page) -> Visit | None:
        """Request a web page several times, and return the reply if it is the same each time.

        The first GET does not count: it may meet a connection that attaching has closed, or open a
        new one.
        """
        self._asked.add(page)
        self._get(page)
        answers, periods = [], []
        for _ in range(TELLING_CHECKS):
            began = LIVE.now()
            answer = self._get(page)
            if answer is None or answer.is_throttled:
                return None
            answers.append(answer)
            periods.append((began, LIVE.now()))
            if self._guard and answer.is_refusal:
                return None
        first, second, *others = answers
        if first.status != second.status or any(
            map(PageBaseline(first, second).describe_change, others)
        ):
            return None
        if self._client.is_from_proxy(self._service, page, first):
            return None
        return Visit(page, first, periods)

    def _get(self, page: Page) -> PageAnswer | None:
        """Request a web page once, and return the HTTP reply, or None for a failure."""
        began = LIVE.now()
        try:
            reads = PageBody.JSON if self._guard is None else PageBody.HTML
            answer = self._client.get(self._service, page, reads=reads)
        except OSError:
            return None
        finally:
            if self._guard is not None:
                self._guard(page, began)
        return None if answer.is_failure else answer


def _beside(paths: Iterable[str], file: str) -> Iterator[str]:
    """Yield the URL paths at which to look for a file: one in each parent of the given paths.

    The outermost parent comes first.
    """
    for path in paths:
        folders = path.strip("/").split("/")[:-1]
        for depth in range(1, len(folders) + 1):
            yield "/".join(["", *folders[:depth], file])


def _shape_of(page: Page) -> Page:
    return replace(page, path=re.sub(r"/(\d+|[\da-f-]{16,})(?=/|$)", "/*", page.path))
