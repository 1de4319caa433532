"""Parse `callers` in x-straybit. This module does no I/O."""

from __future__ import annotations

import re
import string
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated
from urllib.parse import quote, urlsplit

import msgspec

from straybit.targets.compose.description.errors import DescriptionError, dotted, shown
from straybit_faults.names import suggest_alternatives

EXAMPLE = "{worker: {requests: {db: [read, write]}}}"
ANY = "any"
"""The request kind that matches any request which is answered without an error, even a ping."""
SUBSCRIBE = "subscribe"
"""The request kind for an open connection that waits for messages from a broker."""
OTHER = "other"
"""The request kind for a request, such as a script, whose protocol does not say what it does."""
KINDS = ("read", "write", "publish", "fetch", "acknowledge", SUBSCRIBE, OTHER, ANY)

_PORT_FIRST = re.compile(r":?(\d+(?:/.*)?)")
_USUAL_PORTS = {"http": 80, "https": 443}
_LOCALHOST = "localhost"


@dataclass(frozen=True)
class Page:
    """A web page that a probe requests from a service with GET: a port, a path and a host name.

    `host` is only sent in the request, and does not decide where it goes.
    """

    port: int
    path: str = "/"
    host: str = _LOCALHOST

    def __str__(self) -> str:
        host = "" if self.host == _LOCALHOST else f"{self.host}:"
        return f"{host}{self.port}{self.path}"

    @classmethod
    def parse(cls, text: str) -> Page:
        """Parse a web page's address, such as `8000/health`, `shop.test:443/` or a URL.

        Raises ValueError.
        """
        if match := _PORT_FIRST.fullmatch(text):
            text = f"{_LOCALHOST}:{match[1]}"
        url = urlsplit(text if re.match(r"\w+://", text) else f"//{text}")
        port = url.port or _USUAL_PORTS.get(url.scheme)
        if not (port and url.hostname and url.scheme in ("", *_USUAL_PORTS)):
            raise ValueError(f"{text!r} has no port")
        path = (url.path or "/") + (f"?{url.query}" if url.query else "")
        return cls(port, quote(path, safe=string.punctuation), url.hostname.encode("idna").decode())


class CallerSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The description's settings for one caller, which say how to tell that the service works.

    The service must run, pass any `healthy` or `healthcheck`, listen on its `ports`, and answer
    each web page of `get` as it did before the fault. It must also send its stores the kinds of
    request in `requests`, with success. If an `optional` service fails, that is only a warning.
    """

    requests: dict[str, tuple[str, ...]] = {}
    get: str | tuple[str, ...] = ""
    ports: tuple[Annotated[int, msgspec.Meta(ge=1, le=65_535)], ...] = ()
    optional: bool = False

    @property
    def pages(self) -> list[Page]:
        """The web pages to request as probes of a caller, parsed from its `get` setting.

        Raises ValueError.
        """
        texts = [self.get] if isinstance(self.get, str) else self.get
        return [Page.parse(text) for text in texts if text]


def find_mistakes(
    callers: Mapping[str, CallerSettings], stores: Collection[str]
) -> Iterator[DescriptionError]:
    """Yield an error for each invalid setting in the description's `callers` section."""
    for name, caller in callers.items():
        path = ["callers", name]
        for problem in _find_problems(caller, list(stores)):
            yield DescriptionError(f"{dotted(path)}{problem}", path)


def _find_problems(caller: CallerSettings, stores: list[str]) -> Iterator[str]:
    try:
        _ = caller.pages
    except ValueError:
        yield ".get needs a port in its container and a path, as in `get: 8000/health`."
    if not all(caller.requests.values()):
        yield f" needs the `requests` that reach a store. Write `callers: {EXAMPLE}`."
    for store, kinds in caller.requests.items():
        if store not in stores:
            suggestion = suggest_alternatives(store, stores, "there are") if stores else "add it"
            yield f".requests: `stores` has no {shown(store)!r}; {suggestion}"
        for kind in sorted(set(kinds) - set(KINDS)):
            suggestion = suggest_alternatives(kind, KINDS, "there are")
            yield f".requests has the unknown kind {shown(kind)!r}; {suggestion}"
