"""The answer of a web page, and its comparison with the answers before a fault. No I/O."""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass, field
from html.parser import HTMLParser
from http import HTTPStatus
from urllib.parse import urlsplit

from straybit.quoting import gate

MAX_TITLE_LENGTH = 100


@dataclass(frozen=True)
class PageAnswer:
    """The parts of an HTTP reply by which a web page is recognised, such as its status and title.

    `location` is the target of a redirection, which is also among the `links`.
    """

    status: int
    location: str = ""
    title: str = ""
    links: tuple[str, ...] = field(default=(), compare=False)
    media_type: str = ""
    body: str = field(default="", compare=False, repr=False)
    """The part of the reply's body that was read."""

    @classmethod
    def of_reply(
        cls, status: int, location: str, body: str, *, media_type: str = "text/html"
    ) -> PageAnswer:
        """Extract the title and the links from an HTTP reply, by which its page is recognised."""
        parser = _PageParser()
        with suppress(AssertionError):  # how the parser rejects an unknown declaration
            parser.feed(body if "html" in media_type else "")
        try:
            urlsplit(location)
        except ValueError:
            location = ""
        title = " ".join(parser.title.split())
        links = tuple(filter(None, [location, *parser.links]))
        return cls(status, location, title, links, media_type, body)

    @property
    def is_failure(self) -> bool:
        """Whether an HTTP reply has a 5xx status, by which the server says that it has failed."""
        return self.status >= HTTPStatus.INTERNAL_SERVER_ERROR

    @property
    def is_refusal(self) -> bool:
        """Whether an HTTP reply has a 4xx status, as for an unknown page or a missing login."""
        return self.status >= HTTPStatus.BAD_REQUEST and not self.is_failure

    @property
    def is_plain_not_found(self) -> bool:
        """Whether an HTTP reply is a plain-text 404, as Traefik sends if no route matches."""
        return self.status == HTTPStatus.NOT_FOUND and self.media_type == "text/plain"

    @property
    def is_throttled(self) -> bool:
        """Whether an HTTP reply is a 429 of a rate limit, which straybit's own probes may cause."""
        return self.status == HTTPStatus.TOO_MANY_REQUESTS

    def describe_traits(self) -> dict[str, str]:
        """Return a phrase each for an HTTP reply's status, redirection, title and content type."""
        target = urlsplit(self.location).path
        title = gate.mask(self.title)[:MAX_TITLE_LENGTH]
        return {
            "status": f"status {self.status}",
            "location": f"a redirection to {target}" if target else "no redirection",
            "title": f'the title "{title}"' if title else "no title",
            "type": f"the type {self.media_type}" if self.media_type else "no type",
        }

    def traits(self) -> dict[str, object]:
        """Return an HTTP reply's status, redirection, title and type, normalised for comparison.

        Numbers and ids are left out, and all kinds of success are alike.
        """
        return {
            "status": self.status if self.is_refusal else self.status // 100,
            "location": _without_numbers(urlsplit(self.location).path),
            "title": _without_numbers(self.title[:MAX_TITLE_LENGTH]),
            "type": self.media_type,
        }


@dataclass(frozen=True)
class PageBaseline:
    """Two HTTP replies of a web page without a fault, with which later replies are compared.

    If the title or the redirection differs between the two, it may also differ later.
    """

    first: PageAnswer
    second: PageAnswer

    def describe_change(self, answer: PageAnswer, *, compares_title: bool = True) -> str:
        """Return how an HTTP reply differs from the page's usual one, or an empty string.

        An example is `status 502 instead of status 200`.
        """
        if answer.is_throttled:
            return ""
        before, again, now = self.first.traits(), self.second.traits(), answer.traits()
        if answer.status != self.first.status:
            del before["type"]  # 204 instead of 200 has none
        if not compares_title:
            del before["title"]
        for name in before:
            may_vary = name != "status" and before[name] != again[name]
            if now[name] not in (before[name], again[name]) and not may_vary:
                new, old = answer.describe_traits()[name], self.first.describe_traits()[name]
                return gate.quote(f"{new} instead of {old}")
        return ""


def _without_numbers(text: str) -> list[str]:
    return [word for word in re.findall(r"\w+", text) if not re.search(r"\d", word)]


class _PageParser(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.title = ""
        self.links: list[str] = []
        self._is_in_title = False

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self._is_in_title = tag == "title" and not self.title  # a drawing may have one, too
        if tag == "a":
            self.links += [value for name, value in attrs if name == "href" and value]

    def handle_endtag(self, tag: str) -> None:
        self._is_in_title = False

    def handle_data(self, data: str) -> None:
        if self._is_in_title:
            self.title += data
