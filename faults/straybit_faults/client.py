"""A typed client for the API of straybit's proxy and of Toxiproxy.

Each server has its own session, each call has a timeout, and a refused call raises ProxyError.
Loopback addresses are always called directly, even if HTTP_PROXY is set.
"""

from __future__ import annotations

import time
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from json import dumps
from typing import Any, Literal, NamedTuple, TypeVar
from urllib.parse import quote
from urllib.request import getproxies, proxy_bypass

import msgspec
import urllib3

from straybit_faults.clock import ClockReading, RemoteClock
from straybit_faults.proxy.address import format_address
from straybit_faults.proxy.events import Event
from straybit_faults.proxy.tls.status import TlsStatus
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import ObservedTraffic
from straybit_faults.wire import Direction

Stream = Literal["upstream", "downstream"]
STREAMS: dict[Direction, Stream] = {Direction.UP: "upstream", Direction.DOWN: "downstream"}
"""The directions, as Toxiproxy names them."""

T = TypeVar("T")

TIMEOUT_S = 20.0
"""Time limit for one call. A proxy answers in milliseconds, unless it gets no processor."""
MAX_IDLE_S = 5.0
"""A connection is not reused after this long. The server closes it after 10 s, even mid-call."""
MAX_IDLE_CONNECTIONS = 8
"""Several threads call a server at once. urllib3 logs a warning for each connection beyond this."""
_ONCE = urllib3.Retry(0, read=False)
LOOPBACK = frozenset({"127.0.0.1", "::1", "localhost"})
"""Hosts that are always called directly; for all others, the environment's proxy settings apply."""
REFUSALS = frozenset({400, 404, 409})
"""The statuses that Toxiproxy's API defines for a refused call; an error names any other status."""


class ProxyError(RuntimeError):
    """Raised when a proxy server refuses a call or does not answer."""


class ProxySilentError(ProxyError):
    """Raised when a proxy server does not answer: it has exited, or it gets no processor."""


class ToxicInfo(msgspec.Struct, frozen=True):
    """A toxic as the API lists it.

    `matched` counts the messages that matched its aim since it was added or last changed.
    `unread` gives each reason why it may not have found its message,
    and to how many connections that applies.
    """

    name: str
    type: str
    stream: Stream
    toxicity: float
    attributes: dict[str, Any]
    matched: int | None = None
    unread: dict[str, int] = {}


class ProxyInfo(msgspec.Struct, frozen=True):
    """A proxy as the API lists it; `listen` carries the real port."""

    name: str
    listen: str
    upstream: str
    enabled: bool
    toxics: list[ToxicInfo] = []
    wire: str | None = None

    @property
    def address(self) -> tuple[str, int]:
        """Return the host and port of `listen`."""
        host, _, port = self.listen.rpartition(":")
        return host.strip("[]"), int(port)


class NewProxy(NamedTuple):
    """A proxy to create.

    `wire` is the protocol of its connections, so that toxics added later find their messages.
    Real Toxiproxy ignores `wire`.
    """

    name: str
    listen: str
    upstream: str
    wire: str | None = None


class _Populated(msgspec.Struct, frozen=True):
    proxies: list[ProxyInfo]


class _Version(msgspec.Struct, frozen=True):
    version: str


_VERSION = msgspec.json.Decoder(_Version).decode
_CLOCK = msgspec.json.Decoder(ClockReading).decode
_PROXIES = msgspec.json.Decoder(dict[str, ProxyInfo]).decode
_POPULATED = msgspec.json.Decoder(_Populated).decode
_PROXY = msgspec.json.Decoder(ProxyInfo).decode
_TOXIC = msgspec.json.Decoder(ToxicInfo).decode
_RECEIPTS = msgspec.json.Decoder(list[Receipt]).decode
_TRAFFIC = msgspec.json.Decoder(ObservedTraffic).decode
_EVENTS = msgspec.json.Decoder(Event).decode_lines
_TLS = msgspec.json.Decoder(dict[str, TlsStatus]).decode
_JSON = msgspec.json.Decoder().decode


class ProxyServer:
    """The API of a proxy server.

    Every method raises ProxyError if the server refuses or does not answer.
    Times are those of the server's machine, or of this one after `follow_clock`.
    `token` is for a proxy that ends TLS, and therefore only answers its owner.
    """

    def __init__(self, host: str = "127.0.0.1", port: int = 8474, *, token: str = "") -> None:
        self._token = token
        self.host = host
        self.port = port
        self.clock = RemoteClock()
        between = None if host in LOOPBACK or proxy_bypass(host) else getproxies().get("http")
        self._http = urllib3.PoolManager(maxsize=MAX_IDLE_CONNECTIONS)
        if between is not None:
            self._http = urllib3.ProxyManager(between, maxsize=MAX_IDLE_CONNECTIONS)
        weakref.finalize(self, self._http.clear)  # urllib3 1.26 would leave the sockets open
        self._last_call = time.monotonic()

    def version(self) -> str:
        """Return the server's version, such as 2.12.0."""
        return self._call("get", "/version", _VERSION).version

    def follow_clock(self) -> None:
        """Measure the server's clock, which may be that of another machine."""
        try:
            self.clock.follow(lambda: self._call("get", "/clock", _CLOCK))
        except ProxySilentError:
            raise
        except ProxyError:
            pass  # an image of 0.4 or older; a trial notices if the times of its receipts are off

    def proxies(self) -> dict[str, ProxyInfo]:
        """Return every proxy by name."""
        return self._call("get", "/proxies", _PROXIES)

    def tls_statuses(self) -> dict[str, TlsStatus]:
        """Return what has become of TLS on each link; nothing if the server cannot end TLS."""
        try:
            return self._call("get", "/tls", _TLS)
        except ProxySilentError:
            raise
        except ProxyError:
            return {}

    def doubts(self) -> tuple[str, ...]:
        """Return one line for each toxic and for each disabled proxy. Raises ProxyError."""
        proxies = self.proxies().items()
        toxics = (
            f"proxy {name} has the toxic {toxic.name}"
            for name, proxy in proxies
            for toxic in proxy.toxics
        )
        return (*toxics, *(f"proxy {name} is off" for name, proxy in proxies if not proxy.enabled))

    def populate(
        self, proxies: Iterable[NewProxy | tuple[str, str, str]]
    ) -> dict[str, tuple[str, int]]:
        """Create proxies in one call; return the (host, port) that each listens on, by name."""
        body = [NewProxy(*proxy)._asdict() for proxy in proxies]
        created = self._call("post", "/populate", _POPULATED, json=body).proxies
        return {proxy.name: proxy.address for proxy in created}

    def create(
        self,
        name: str,
        upstream: str,
        *,
        wire: str | None = None,
        toxics: Iterable[Mapping[str, Any]] = (),
    ) -> ProxyInfo:
        """Create a proxy on a free loopback port.

        `toxics` are in place before its first connection.
        """
        body = {"name": name, "upstream": upstream, "wire": wire, "toxics": [*toxics]}
        return self._call("post", "/proxies", _PROXY, json=body)

    def delete(self, proxy: str) -> None:
        """Remove a proxy and its connections."""
        self._call("delete", f"/proxies/{quote_name(proxy)}", None)

    def enable(self, proxy: str, enabled: bool = True) -> ProxyInfo:
        """Open a proxy's listener, or close it and every live connection."""
        return self._call(
            "post", f"/proxies/{quote_name(proxy)}", _PROXY, json={"enabled": enabled}
        )

    def cut(self, proxy: str) -> None:
        """Close every live connection of a proxy; new ones are accepted."""
        self.enable(proxy, False)
        self.enable(proxy)

    @contextmanager
    def observe(self, proxy: str) -> Iterator[None]:
        """Record both directions of a proxy during the block; see `traffic`."""
        for stream in STREAMS.values():
            self.add_toxic(proxy, "observe", {}, stream=stream, name=f"record-{stream}")
        try:
            yield
        finally:
            for stream in STREAMS.values():
                self.remove_toxic(proxy, f"record-{stream}")

    def lead(self, proxy: str, upstream: str) -> ProxyInfo:
        """Change a proxy's upstream.

        Its connections are closed; its toxics and its address stay.
        """
        return self._call(
            "post", f"/proxies/{quote_name(proxy)}", _PROXY, json={"upstream": upstream}
        )

    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        *,
        stream: Stream = "upstream",
        name: str | None = None,
        toxicity: float = 1.0,
        **options: object,
    ) -> ToxicInfo:
        """Add a toxic of type `kind`.

        `options` are straybit's own (`source`, `connections`, `lease_s`, `flip`).
        """
        body = {
            "type": kind,
            "stream": stream,
            "toxicity": toxicity,
            "attributes": dict(attributes),
            **options,
        }
        if name is not None:
            body["name"] = name
        return self._call("post", f"/proxies/{quote_name(proxy)}/toxics", _TOXIC, json=body)

    def update_toxic(self, proxy: str, name: str, **changes: object) -> ToxicInfo:
        """Change `attributes` (key by key) or `toxicity` of a toxic.

        Any update renews its lease.
        """
        return self._call(
            "post", f"/proxies/{quote_name(proxy)}/toxics/{quote_name(name)}", _TOXIC, json=changes
        )

    def remove_toxic(self, proxy: str, name: str) -> None:
        """Remove a toxic and release the data it holds back."""
        self._call("delete", f"/proxies/{quote_name(proxy)}/toxics/{quote_name(name)}", None)

    def reset(self) -> None:
        """Enable every proxy and remove every toxic; connections stay open."""
        self._call("post", "/reset", None)

    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """Return the receipts from number `since` on, oldest first.

        They can be limited to one proxy or toxic.
        Real Toxiproxy has no receipts, so the call raises ProxyError.
        """
        asked = {"proxy": proxy, "toxic": toxic, "since": since}
        params = {name: value for name, value in asked.items() if value}
        return self._on_our_clock(self._call("get", "/receipts", _RECEIPTS, fields=params))

    def owner_of(self, proxy: str) -> ProxyServer:
        """Return the server that has a proxy: this one, unless it stands for several."""
        return self

    def holds(self) -> list[Receipt]:
        """Return the receipts of the messages that the toxic `hold` has not released yet.

        If there are none, the server waits a moment for one.
        """
        return self._on_our_clock(self._call("get", "/holds", _RECEIPTS))

    def release(self, receipt: Receipt) -> None:
        """Pass on a held message. Does nothing if it is no longer held."""
        self._call("delete", f"/holds/{receipt.seq}", None)

    def _on_our_clock(self, receipts: list[Receipt]) -> list[Receipt]:
        if not self.clock.offset_s:
            return receipts
        return [receipt.relative_to(self.clock.offset_s) for receipt in receipts]

    def missed(self, toxic: str) -> str:
        """Return why a toxic last missed its message.

        Empty if it has missed none since it was added.
        Real Toxiproxy has no events, so the call raises ProxyError.
        """
        for event in reversed(self._list_events()):
            if event.toxic == toxic and event.event in ("added", "missed"):
                return event.reason or ""
        return ""

    def _list_events(self) -> Sequence[Event]:
        return self._call("get", "/events", _EVENTS)

    def traffic(
        self, since: int = 0, receipts: int = 0, *, remove: tuple[str, str] | None = None
    ) -> ObservedTraffic:
        """Return the traffic of the links that have the toxic `observe`, and the receipts.

        Traffic starts at number `since`, and receipts at number `receipts`.
        `remove` names a proxy and one of its toxics, which is removed in the same call:
        it changes no later message.
        """
        asked = {"since": since, "receipts": receipts}
        if remove is None:
            traffic = self._call("get", "/traffic", _TRAFFIC, fields=asked)
        else:
            proxy, toxic = map(quote_name, remove)
            path = f"/proxies/{proxy}/toxics/{toxic}"
            traffic = self._call("delete", path, _TRAFFIC, fields=asked)
        if not self.clock.offset_s:
            return traffic
        passages = [event.relative_to(self.clock.offset_s) for event in traffic.passages]
        return ObservedTraffic(passages, self._on_our_clock(traffic.receipts))

    def _call(
        self,
        method: Literal["get", "post", "delete"],
        path: str,
        answer: Callable[[bytes], T] | None,
        **rest: Any,  # noqa: ANN401 - `fields` of a query, or `json`, as urllib3 has them
    ) -> T:
        if (document := rest.pop("json", None)) is not None:  # urllib3 1.26 has no such argument
            rest["body"] = dumps(document).encode()
            rest["headers"] = {"Content-Type": "application/json"}
        if self._token:
            rest.setdefault("headers", {})["Authorization"] = f"Bearer {self._token}"
        where = f"{self._describe()}: {method.upper()} {path}"
        status, data = self._request(method.upper(), path, where, **rest)
        if status >= 400:
            shown_status = "" if status in REFUSALS else f"{status} "
            raise ProxyError(f"{where}: {shown_status}{error_text(data)}")
        try:
            return answer(data) if answer is not None else None  # type: ignore[return-value]
        except msgspec.MsgspecError as error:
            raise ProxyError(
                f"{where}: the answer does not match Toxiproxy's API ({error})"
            ) from error

    def _describe(self) -> str:
        return f"proxy server {self._api_address()}"

    def _api_address(self) -> str:
        return format_address(self.host.strip("[]"), self.port)

    def _request(self, method: str, path: str, where: str, **rest: Any) -> tuple[int, bytes]:  # noqa: ANN401 - see `_call`
        """Return the status and body of the response. Errors begin with `where`."""
        if time.monotonic() - self._last_call > MAX_IDLE_S:
            self._http.clear()
        self._last_call = time.monotonic()
        try:
            url = f"http://{self._api_address()}{path}"
            response = self._http.request(method, url, timeout=TIMEOUT_S, retries=_ONCE, **rest)
        except urllib3.exceptions.TimeoutError as error:
            raise ProxySilentError(f"{where}: no answer within {TIMEOUT_S:g} s") from error
        except urllib3.exceptions.HTTPError as error:
            raise ProxySilentError(
                f"{where}: cannot be reached ({error}); is it running?"
            ) from error
        return response.status, response.data


def quote_name(name: str) -> str:
    """Return the name of a proxy or a toxic as a segment of a path."""
    return quote(name, safe=":")


def error_text(content: bytes) -> str:
    """Return the reason in the body of an error response."""
    try:
        return str(_JSON(content)["error"])
    except (msgspec.MsgspecError, KeyError, TypeError):
        return content.decode(errors="replace").strip()
