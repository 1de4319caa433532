"""An HTTP proxy that records, and that connects to nothing but the copy.

Theory of operation. A client keeps using the original's address, such as localhost:8000, because
the application's own links, forms and redirections do. The proxy takes the port from that address,
and looks up where the copy has it. It never resolves a name, so no request can go anywhere else.

A client reaches it in one of two ways: as its proxy, or on a socket that stands in for a port.
"""

from __future__ import annotations

import asyncio
import html
import itertools
import logging
import socket
import threading
from collections.abc import AsyncIterable, Callable, Collection, Coroutine, Mapping
from functools import partial
from http import HTTPStatus
from typing import Any, TypeVar
from urllib.parse import urlsplit

import aiohttp
from aiohttp import web
from yarl import URL

from straybit.backends.containers.forwarder import reserve_port
from straybit.backends.containers.route import HOST
from straybit.target import Address
from straybit.targets.compose.recording.exchanges import Exchange, Obstacle, Recording, Refusal
from straybit.targets.compose.recording.links import WayBack

T = TypeVar("T")

MAX_BODY_BYTES = 16 * 2**20
"""The largest body of a request, and how much of a reply is recorded."""
MAX_RECORDED_BYTES = 512 * 2**20

_HTTP_PORT = 80
_HTTPS_PORT = 443
_LOCAL_NAMES = frozenset({"localhost", "127.0.0.1", "::1", "0.0.0.0"})
_OF_ONE_HOP = frozenset(
    {"connection", "proxy-connection", "keep-alive", "transfer-encoding", "te", "upgrade"}
)
_NOT_SENT = _OF_ONE_HOP | {
    *("proxy-authorization", "content-length", "expect", "accept-encoding"),
    *("if-modified-since", "if-range", "range"),  # each reply must be whole
}
_NOT_RETURNED = _OF_ONE_HOP | {"content-encoding", "content-length", "alt-svc"}
_WITHOUT_LINKS = ("image/", "video/", "font/")
_SILENT = logging.Logger(__name__, logging.CRITICAL + 1)
"""A logger that prints nothing, since aiohttp would log a request that it cannot parse."""

_PAGE = """<!doctype html><meta charset="utf-8"><title>straybit record</title>
<body style="font: 18px/1.5 sans-serif; max-width: 40em; margin: 3em auto">{}"""
_BYPASSED = """<h1>Do not go on</h1>
<p>This browser does not use straybit's proxy for localhost, so it would reach your own
application, and not the copy. Close it."""
_NO_BROWSER = """<h1>This address is for scripts</h1>
<p>A link or a form could lead a browser from here to your own application.
<code>straybit record</code> opens a browser that stays in the copy."""


class RecordingProxy:
    """An HTTP proxy that records a browser's requests, and sends them to a copy of the application.

    It serves in its own thread until `close`. `ports` has the copy's address for each port of the
    original, and `names` are the original's host names besides those of the loopback. `welcome` is
    the HTML of its own page. `notify` is called for each different request that it refuses.
    """

    def __init__(
        self,
        ports: Mapping[int, Address],
        *,
        names: Collection[str] = (),
        welcome: str = "",
        notify: Callable[[Refusal], None] = lambda _: None,
    ) -> None:
        self.ports = ports
        self._names = _LOCAL_NAMES.union(names)
        self._welcome = welcome
        self._notify = notify
        self._exchanges: list[Exchange] = []
        self._refusals: list[Refusal] = []
        self._side_doors: dict[int, str] = {}
        self._recorded_bytes = 0
        self._events = itertools.count()
        self._runners: list[web.ServerRunner] = []

        listener = reserve_port(HOST, 0)
        self.port: int = listener.getsockname()[1]
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._client = self._call(_open_client())
        self._call(self._serve(listener, self._handle_as_proxy))

    @property
    def address(self) -> str:
        """The host and port at which the recording proxy listens."""
        return f"{HOST}:{self.port}"

    @property
    def start_page(self) -> str:
        """The URL of a page that tells whether a browser uses the recording proxy for localhost."""
        return f"http://localhost:{self.port}/"

    def stand_in(self, listener: socket.socket) -> None:
        """Record the HTTP requests that a script sends to a socket, and pass them on to the copy.

        The socket listens in place of one of the original's ports. The proxy closes it in the end.
        """
        port = listener.getsockname()[1]
        self._call(self._serve(listener, partial(self._handle_as_port, port)))

    def open_side_door(self, port: int) -> str:
        """Open a local port that forwards HTTP requests to a port of the copy; return its address.

        It is for clients without proxy settings. Each URL in a reply is rewritten to lead to the
        copy, since a link could otherwise take the client to the original. Browsers are refused,
        since a page's script can build URLs that are not rewritten.
        """
        listener = reserve_port(HOST, 0)
        address = self._side_doors[port] = f"{HOST}:{listener.getsockname()[1]}"
        self._call(self._serve(listener, partial(self._handle_at_side_door, port)))
        return address

    def recording(self) -> Recording:
        """Return the HTTP requests and replies recorded so far, and the refused requests.

        After `close`, they include the replies that never end.
        """
        exchanges = sorted(self._exchanges, key=lambda exchange: exchange.began)
        return Recording(exchanges, tuple(self._refusals))

    def close(self) -> None:
        """Stop the recording proxy: end all its connections, and release its sockets."""
        self._call(self._shut_down())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _call(self, coroutine: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _serve(self, listener: socket.socket, handler: Callable[..., Any]) -> None:
        server = web.Server(handler, access_log=None, logger=_SILENT, auto_decompress=False)
        runner = web.ServerRunner(server, shutdown_timeout=0.5)
        self._runners.append(runner)
        await runner.setup()
        await web.SockSite(runner, listener).start()

    async def _shut_down(self) -> None:
        await asyncio.gather(*(runner.cleanup() for runner in self._runners))
        # aiohttp forgets a handler whose client has left, and it may still wait for the copy.
        handlers = asyncio.all_tasks() - {asyncio.current_task()}
        for handler in handlers:
            handler.cancel()
        await asyncio.gather(*handlers, return_exceptions=True)
        await self._client.close()

    # -- where a request goes ----------------------------------------------------------------------

    async def _handle_as_proxy(self, request: web.BaseRequest) -> web.StreamResponse:
        if request.method == "CONNECT":
            return self._refuse_tunnel(request.raw_path)
        if request.raw_path.startswith("/"):
            return _page(_BYPASSED, HTTPStatus.MISDIRECTED_REQUEST)

        url = urlsplit(request.raw_path)
        host, port = url.netloc.rpartition("@")[2], url.port or _HTTP_PORT
        if url.hostname == "localhost" and port == self.port:
            return _page(self._welcome, HTTPStatus.OK)
        if url.scheme != "http" or not self._is_original(url.hostname or "", port):
            is_navigation = "text/html" in request.headers.get("Accept", "")
            is_by_user = is_navigation or not _is_browser(request)
            return self._refuse(Refusal(host, Obstacle.OTHER_ADDRESS), is_noted=is_by_user)
        target = request.raw_path.partition(url.netloc)[2]
        return await self._forward(request, port, host, target or "/")

    async def _handle_as_port(
        self, port: int, request: web.BaseRequest, way_back: WayBack | None = None
    ) -> web.StreamResponse:
        host = request.headers.get("Host", f"localhost:{port}")
        if not request.raw_path.startswith("/"):
            return self._refuse(Refusal(host, Obstacle.OTHER_ADDRESS))
        return await self._forward(request, port, host, request.raw_path, way_back)

    async def _handle_at_side_door(self, port: int, request: web.BaseRequest) -> web.StreamResponse:
        if _is_browser(request):
            return _page(_NO_BROWSER, HTTPStatus.FORBIDDEN)
        way_back = WayBack(self._side_doors, default=self._side_doors[port])
        return await self._handle_as_port(port, request, way_back)

    def _is_original(self, name: str, port: int) -> bool:
        return port in self.ports and (name in self._names or name.endswith(".localhost"))

    def _refuse_tunnel(self, host: str) -> web.Response:
        """Refuse a browser's CONNECT request; tell the user only if it is for the application.

        Browsers keep connecting to their vendor's servers, which is not worth a message.
        """
        url = urlsplit(f"//{host}")
        name, port = url.hostname or "", url.port or _HTTPS_PORT
        is_tls = port % 1000 == _HTTPS_PORT
        is_noted = name in self._names or self._is_original(name, port)
        obstacle = Obstacle.TLS if is_tls else Obstacle.WEBSOCKET
        return self._refuse(Refusal(host, obstacle), is_noted=is_noted)

    def _refuse(self, refusal: Refusal, *, is_noted: bool = True) -> web.Response:
        if is_noted and refusal not in self._refusals:
            self._refusals.append(refusal)
            self._notify(refusal)
        return _page(f"<p>straybit: {html.escape(refusal.describe())}", HTTPStatus.FORBIDDEN)

    # -- the way to the copy -----------------------------------------------------------------------

    async def _forward(
        self,
        request: web.BaseRequest,
        port: int,
        host: str,
        target: str,
        way_back: WayBack | None = None,
    ) -> web.StreamResponse:
        if request.headers.get("Upgrade", "").lower() == "websocket":
            return self._refuse(Refusal(host, Obstacle.WEBSOCKET))
        body = await _read_body(request)
        if len(body) > MAX_BODY_BYTES or self._recorded_bytes > MAX_RECORDED_BYTES:
            return self._refuse(Refusal(host, Obstacle.TOO_LARGE))

        headers = _headers_for_copy(request) | {"host": host}
        copy_host, copy_port = self.ports[port]
        url = URL(f"http://{copy_host}:{copy_port}{target}", encoded=True)
        began = next(self._events)
        try:
            reply = await self._client.request(
                request.method, url, headers=headers, data=body or None, allow_redirects=False
            )
        except aiohttp.ClientError:
            return _page("<p>straybit: The copy does not answer.", HTTPStatus.BAD_GATEWAY)

        answered = next(self._events)
        reply_headers = [(name.lower(), value) for name, value in reply.headers.items()]
        returned = [(name, value) for name, value in reply_headers if name not in _NOT_RETURNED]
        chunks: AsyncIterable[bytes] = reply.content.iter_any()
        if way_back:
            returned = [(name, way_back.turn(value)) for name, value in returned]
            if not reply.content_type.startswith(_WITHOUT_LINKS):
                chunks = way_back.turn_lines(chunks)
        response = web.StreamResponse(status=reply.status, headers=returned)
        content = bytearray()
        try:
            await _pass_on(chunks, request, response, content)
        finally:
            reply.close()
            self._recorded_bytes += len(body) + len(content)
            exchange = Exchange(
                method=request.method,
                host=host,
                port=port,
                target=target,
                headers=headers,
                body=body,
                status=reply.status,
                reply_headers=reply_headers,
                reply=bytes(content),
                began=began,
                answered=answered,
            )
            self._exchanges.append(exchange)
        return response


async def _open_client() -> aiohttp.ClientSession:
    """Return an HTTP client that adds nothing to a request.

    It opens a new connection for each, and so never meets one that is closing.
    """
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(force_close=True, limit=0),
        cookie_jar=aiohttp.DummyCookieJar(),
        timeout=aiohttp.ClientTimeout(total=None),
        skip_auto_headers=("Accept", "Accept-Encoding", "Content-Type", "User-Agent"),
        max_field_size=64 * 1024,
    )


def _is_browser(request: web.BaseRequest) -> bool:
    has_its_name = request.headers.get("User-Agent", "").startswith("Mozilla")
    return has_its_name or "Sec-Fetch-Dest" in request.headers


def _headers_for_copy(request: web.BaseRequest) -> dict[str, str]:
    headers = {name.lower(): value for name, value in request.headers.items()}
    if request.method == "GET":
        headers.pop("if-none-match", None)
    return {name: value for name, value in headers.items() if name not in _NOT_SENT}


async def _read_body(request: web.BaseRequest) -> bytes:
    """Read a request's body, and stop once it is longer than `MAX_BODY_BYTES`."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
    body = bytearray()
    while len(body) <= MAX_BODY_BYTES and (chunk := await request.content.readany()):
        body += chunk
    return bytes(body)


async def _pass_on(
    chunks: AsyncIterable[bytes],
    request: web.BaseRequest,
    response: web.StreamResponse,
    content: bytearray,
) -> None:
    """Forward an HTTP reply chunk by chunk as it arrives, since a stream of events never ends."""
    try:
        await response.prepare(request)
        async for chunk in chunks:
            content += chunk[: MAX_BODY_BYTES - len(content)]
            await response.write(chunk)
    except (aiohttp.ClientError, ConnectionError):
        if request.transport:
            request.transport.close()  # otherwise the client would take the reply for whole


def _page(content: str, status: HTTPStatus) -> web.Response:
    return web.Response(status=status, text=_PAGE.format(content), content_type="text/html")
