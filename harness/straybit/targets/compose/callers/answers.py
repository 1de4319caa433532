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
    """The parts of an HTTP reply that show which page it is.

    The `links` include the target of a redirection, which is also the `location`.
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
        """Read the parts of a reply that show which page it is."""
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
        """Whether the server itself says that it does not work."""
        return self.status >= HTTPStatus.INTERNAL_SERVER_ERROR

    @property
    def is_refusal(self) -> bool:
        """Whether the page is unknown, or needs a login."""
        return self.status >= HTTPStatus.BAD_REQUEST and not self.is_failure

    @property
    def is_plain_not_found(self) -> bool:
        """Whether the answer looks like Traefik's to a request for which it has no route."""
        return self.status == HTTPStatus.NOT_FOUND and self.media_type == "text/plain"

    @property
    def is_throttled(self) -> bool:
        """Whether the server limits the rate of requests. The probes themselves may cause that."""
        return self.status == HTTPStatus.TOO_MANY_REQUESTS

    def describe_traits(self) -> dict[str, str]:
        """Return a phrase for each part that the same page is expected to keep."""
        target = urlsplit(self.location).path
        title = gate.mask(self.title)[:MAX_TITLE_LENGTH]
        return {
            "status": f"status {self.status}",
            "location": f"a redirection to {target}" if target else "no redirection",
            "title": f'the title "{title}"' if title else "no title",
            "type": f"the type {self.media_type}" if self.media_type else "no type",
        }

    def traits(self) -> dict[str, object]:
        """Return the status, target, title and type in the form in which they are compared.

        Counts and ids are left out, and all kinds of success are alike.
        """
        return {
            "status": self.status if self.is_refusal else self.status // 100,
            "location": _without_numbers(urlsplit(self.location).path),
            "title": _without_numbers(self.title[:MAX_TITLE_LENGTH]),
            "type": self.media_type,
        }


@dataclass(frozen=True)
class PageBaseline:
    """Two answers of a page without a fault, with which later answers are compared.

    A title or a target that differs between the two may change.
    """

    first: PageAnswer
    second: PageAnswer

    def describe_change(self, answer: PageAnswer, *, compares_title: bool = True) -> str:
        """Return how an answer differs, such as `status 502 instead of status 200`, or ""."""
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
