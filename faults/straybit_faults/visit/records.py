"""The requests of a visit, with the names that they have in its file.

Most texts are templates; see `templates.py`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Literal
from urllib.parse import urlsplit

import msgspec

FORMAT = 1
"""The version of the file that this release writes."""
ID = "ID"
"""The name of the word that a write stores, and a read must show."""
NAME = "NAME"
"""The name of another new word for each write, for a title or the name of a file."""

Section = Literal["login", "write", "read", "pages"]
SECTIONS: tuple[Section, ...] = ("login", "write", "read", "pages")

_REQUEST_LINE = re.compile(r"[A-Z][A-Z-]* +(/|\{\{).*")
_INVENTION = re.compile(r"uuid|word|time|seconds|milliseconds|(hex|digits) [1-9]\d?")


class _Record(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    pass


class Take(_Record, frozen=True, kw_only=True):
    """Where a reply has a value.

    The source is the HTML `field` or `meta` tag of a name, a path with dots into `json`,
    a `header`, a `cookie` of the session, or else the body.
    The first group of `pattern` is a part of that source. Of several matches, it takes
    the one nearest to the text `near`, or else the `match`-th. The last one is -1.
    `decode` says how the reply has escaped the value.
    """

    field: str = ""
    json: str = ""
    header: str = ""
    cookie: str = ""
    pattern: str = ""
    near: str = ""
    match: int = 1
    decode: Literal["", "html", "json", "url"] = ""

    def __post_init__(self) -> None:
        sources = list(filter(None, (self.field, self.json, self.header, self.cookie)))
        if len(sources) > 1 or not (sources or self.pattern):
            raise ValueError("name one of `field`, `json`, `header` and `cookie`, or a `pattern`")
        if not self.match:
            raise ValueError("`match` counts from 1")


class Expect(_Record, frozen=True, kw_only=True):
    """What tells a success from a refusal.

    Without a `status`, any from 200 to 299 will do, or with `to` any redirection.
    `to` is the path of the redirection, in which `*` stands for anything.
    The body must have each text of `shows`, and none of `lacks`.
    """

    status: int | None = None
    to: str = ""
    shows: tuple[str, ...] = ()
    lacks: tuple[str, ...] = ()


class Upload(_Record, frozen=True, kw_only=True):
    """A file in a form. It has the bytes of `base64`, such as an image, and then `content`."""

    filename: str
    type: str = "application/octet-stream"
    base64: str = ""
    content: str = ""


class Request(_Record, frozen=True, kw_only=True):
    """One request. `send` has its method and path, such as `POST /notes?draft=0`.

    Its body is a `form`, a `multipart` form, `json`, or the bytes of `base64` and then `body`.
    A list in a form repeats its field. Redirections are not followed.
    """

    send: str
    headers: dict[str, str] = {}
    form: dict[str, str | tuple[str, ...]] | None = None
    multipart: dict[str, str | Upload | tuple[str | Upload, ...]] | None = None
    json: Any = None
    base64: str = ""
    body: str = ""
    expect: Expect = Expect()
    take: dict[str, Take] = {}

    def __post_init__(self) -> None:
        if not _REQUEST_LINE.fullmatch(self.send):
            raise ValueError("`send` must have a method and a path, such as `POST /notes`")
        bodies = (self.form, self.multipart, self.json, self.base64 + self.body or None)
        if sum(body is not None for body in bodies) > 1:
            raise ValueError("a request has only one of `form`, `multipart`, `json` and `body`")

    @property
    def method(self) -> str:
        """Such as `POST`."""
        return self.send.partition(" ")[0]

    @property
    def path(self) -> str:
        """The template of its path and query."""
        return self.send.partition(" ")[2].strip()

    def sent_templates(self) -> Iterator[str]:
        """Yield each template that goes to the server."""
        parts = [self.path, self.headers, self.form, self.multipart, self.json, self.body]
        return texts_in(msgspec.to_builtins(parts))

    def reply_templates(self) -> Iterator[str]:
        """Yield each template that is applied to the reply."""
        return texts_in(msgspec.to_builtins([self.expect, list(self.take.values())]))


class Visit(_Record, frozen=True, kw_only=True):
    """How to log in, store an id, and see it again.

    `address` is the application as a browser on the user's machine names it.
    With `edits`, each write replaces the one before, as on a page of settings.
    Every request has the `headers`, once their values are known, and `basic_auth`,
    which is `USER:PASSWORD`.
    `invent` has the values that a client makes up for each write: `uuid`, `word`, `hex 16`,
    `digits 9`, or the `time` of ISO 8601, or that in `seconds` or `milliseconds`.
    The last reply of `read` must show the id. `pages` must work after each fault.

    What `login` takes lasts for its session. What `write` takes is kept for the `read` of that id.
    """

    address: str
    edits: bool = False
    basic_auth: str = ""
    headers: dict[str, str] = {}
    invent: dict[str, str] = {}
    login: tuple[Request, ...] = ()
    write: tuple[Request, ...]
    read: tuple[Request, ...]
    pages: tuple[Request, ...] = ()

    def __post_init__(self) -> None:
        parts = urlsplit(self.address)
        has_more = parts.path.strip("/") or parts.query or parts.username or parts.port == 0
        if parts.scheme not in ("http", "https") or not parts.hostname or has_more:
            raise ValueError("`address` must be like http://localhost:8000, without a path")
        if not (self.write and self.read):
            raise ValueError("`write` and `read` each need a request")
        for name, kind in self.invent.items():
            if not _INVENTION.fullmatch(kind):
                raise ValueError(
                    f"`invent` must make {name} a uuid, word, hex 16, digits 9, "
                    "time, seconds or milliseconds"
                )

    def requests(self, section: Section) -> tuple[Request, ...]:
        """Return the requests of a section."""
        by_section = (self.login, self.write, self.read, self.pages)
        return by_section[SECTIONS.index(section)]


def texts_in(value: object) -> Iterator[str]:
    """Yield each text in nested lists and mappings, including the keys."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from texts_in(list(value.items()))
    elif isinstance(value, list | tuple):
        for item in value:
            yield from texts_in(item)
