"""Walk over the pages of a service, to find those that show whether the application works."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from urllib.parse import urljoin, urlsplit

from straybit.backends.clock import LIVE
from straybit.quoting import gate
from straybit.targets.compose.callers.answers import PageAnswer, PageBaseline
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.description.callers import Page
from straybit.waiting import waiting_for

PATHS = ("/health", "/healthz", "/ready")
MAX_PAGES = 15
"""How many are tried on one port."""
TELLING_CHECKS = 3
"""A check must reach a store this often in a row. Once may be luck, or fill a cache."""
START_S = 20.0
"""How long the front page may fail, as it does while a service behind it is starting."""

Period = tuple[float, float]


@dataclass(frozen=True)
class Visit:
    """A page that has given the same `answer` again in each of these `periods`."""

    page: Page
    answer: PageAnswer
    periods: Sequence[Period]

    @property
    def is_success(self) -> bool:
        """Whether the page has content."""
        return self.answer.status < HTTPStatus.MULTIPLE_CHOICES


@dataclass(frozen=True)
class PageSearch:
    """For a service that speaks HTTP on its `ports`.

    On the user's own containers, `guard` gets each page with the time of its GET, and may raise.
    No link is followed then.
    """

    client: PageClient
    service: str
    ports: Collection[int]
    guard: Callable[[Page, float], None] | None = None

    def walk(self, port: int) -> Iterator[Visit]:
        """Yield the front page, the usual ones for health, and a few that they link to."""
        front, usual = Page(port), [Page(port, path) for path in PATHS]
        waiting = deque([*usual, front] if self.guard else [front, *usual])
        known = set(waiting)
        if self.guard is None:
            with waiting_for(f"{self.service} to answer", START_S):
                LIVE.wait_until(lambda: bool(self._get(front)), START_S, every_s=1.0)
        for _ in range(MAX_PAGES):
            if not waiting:
                return
            if (visit := self._visit(waiting.popleft())) is None:
                continue
            links = () if self.guard else dict.fromkeys(self._links_of(visit))
            new = [page for page in links if page not in known]
            known.update(new)
            if visit.answer.location:
                waiting.extendleft(new[:1])
            else:
                waiting.extend(new)
            yield visit

    def _get(self, page: Page) -> PageAnswer | None:
        """Return None for a failure."""
        began = LIVE.now()
        try:
            answer = self.client.get(self.service, page)
        except OSError:
            return None
        finally:
            if self.guard is not None:
                self.guard(page, began)
        return None if answer.is_failure else answer

    def _visit(self, page: Page) -> Visit | None:
        """The first GET may meet a connection that attaching has closed, or open a new one."""
        self._get(page)
        answers, periods = [], []
        for _ in range(TELLING_CHECKS):
            began = LIVE.now()
            answer = self._get(page)
            if answer is None or answer.status == HTTPStatus.TOO_MANY_REQUESTS:
                return None
            answers.append(answer)
            periods.append((began, LIVE.now()))
            if self.guard and answer.is_refusal:
                return None
        first, second, *others = answers
        if first.status != second.status or any(
            map(PageBaseline(first, second).describe_change, others)
        ):
            return None
        return Visit(page, first, periods)

    def _links_of(self, visit: Visit) -> Iterator[Page]:
        """A query often has a token. A redirection may tell the name that the service expects."""
        page = visit.page
        scheme = "https" if self.client.speaks_tls(self.service, page.port) else "http"
        for link in visit.answer.links:
            is_redirection = link == visit.answer.location
            with suppress(ValueError):
                url = urlsplit(urljoin(f"{scheme}://{page.host}:{page.port}{page.path}", link))
                linked = Page.parse(url._replace(query="", fragment="").geturl())
                port = self.client.inner_port(self.service, linked.port)
                is_own = linked.host == page.host and not url.query
                has_secret = gate.mask_known(linked.path) != linked.path  # a draft would show it
                if port in self.ports and (is_own or is_redirection) and not has_secret:
                    yield Page(port, linked.path, linked.host)
