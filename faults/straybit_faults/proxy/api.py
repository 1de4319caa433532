"""Toxiproxy's HTTP API and straybit's additions to it, served in a separate thread.

A handler reads its request, has the data thread run one short command, and answers,
so a slow client delays neither data nor other clients.
A client that does not send a complete request
or read its answer within `PATIENCE_S` is disconnected.
"""

from __future__ import annotations

import asyncio
import itertools
import logging
import secrets
import socket
import threading
from collections.abc import AsyncIterator, Callable, Collection, Iterable
from concurrent.futures import Future
from contextlib import asynccontextmanager, suppress
from functools import partial
from math import inf
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler
from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily
from prometheus_client.registry import Collector

from straybit_faults.clock import read_clocks
from straybit_faults.proxy.address import is_numeric, is_safe_name
from straybit_faults.proxy.bodies import (
    DIRECTIONS,
    EventQuery,
    ProxyBody,
    ReceiptQuery,
    ToxicBody,
    ToxicPatch,
    TrafficQuery,
    describe_proxy,
    describe_toxic,
    describe_toxics,
    look_up_hosts,
    read_body,
    read_query,
)
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.events import Event
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.server import Server
from straybit_faults.proxy.tcp import TcpProxy
from straybit_faults.traffic import ObservedTraffic

VERSION = "2.12.0"
"""The version of Toxiproxy's API that is implemented;
clients choose between PATCH and POST by it.
"""

MAX_BODY = 4_194_304
"""Maximum size of a request body in bytes; enough for thousands of proxies in one populate."""

PATIENCE_S = 10.0
"""Time limit for receiving a request and sending its answer; real clients need milliseconds."""

STOP_S = 2.0
"""Time limit for stopping the thread; the process exits after that in any case."""

HOLDS_WAIT_S = 0.25
"""How long GET /holds waits for an event while no message is held."""

PORTION = 512
"""Receipts or events encoded at a time.

This limits how long the data thread waits for the interpreter lock.
"""

METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8"

T = TypeVar("T")
_LOG = logging.getLogger("straybit.proxy.api")
_LOG.addHandler(logging.NullHandler())
_LOG.propagate = False  # a full stderr pipe must not block the API; problems are logged as events
_identifiers = itertools.count(1)

_METRIC_LABELS = ("direction", "proxy", "listener", "upstream")


class ApiCall(NamedTuple):
    """A call that the data thread handles.

    `run` gets the server, the names in the path, and the body.
    """

    status: int
    run: Callable[..., object]
    body: type | None = None


_PROXY, _TOXICS, _TOXIC = (
    "/proxies/{proxy}",
    "/proxies/{proxy}/toxics",
    "/proxies/{proxy}/toxics/{toxic}",
)

COMMANDS = {
    ("GET", "/proxies"): ApiCall(
        200,
        lambda server: {name: describe_proxy(one) for name, one in sorted(server.proxies.items())},
    ),
    ("POST", "/proxies"): ApiCall(
        201, lambda server, body: describe_proxy(server.create(body)), ProxyBody
    ),
    ("GET", _PROXY): ApiCall(200, lambda server, name: describe_proxy(server.proxy(name))),
    ("POST|PATCH", _PROXY): ApiCall(
        200, lambda server, *what: describe_proxy(server.update(*what)), ProxyBody
    ),
    ("DELETE", _PROXY): ApiCall(204, Server.delete),
    ("GET", _TOXICS): ApiCall(200, lambda server, name: describe_toxics(server.proxy(name))),
    ("POST", _TOXICS): ApiCall(
        200, lambda server, *what: describe_toxic(*server.add_toxic(*what)), ToxicBody
    ),
    ("GET", _TOXIC): ApiCall(200, lambda server, *names: describe_toxic(*server.toxic(*names))),
    ("POST|PATCH", _TOXIC): ApiCall(
        200, lambda server, *what: describe_toxic(*server.update_toxic(*what)), ToxicPatch
    ),
    ("DELETE", _TOXIC): ApiCall(204, Server.remove_toxic),
    ("POST", "/reset"): ApiCall(204, lambda server: server.reset()),
}
"""Toxiproxy's own API, by method and path."""


class Api:
    """Serves the API on a bound socket until `stop` is called.

    With a `token`, it only answers calls that have the header `Authorization: Bearer TOKEN`.
    """

    def __init__(
        self,
        server: Server,
        listener: socket.socket,
        *,
        names: Collection[str] = (),
        patience_s: float = PATIENCE_S,
        token: str = "",
    ) -> None:
        self._token = token
        self.server = server
        self.names = {"localhost", *(name.lower() for name in names)}
        """Host names that clients may use to reach the server,
        besides IP addresses and those of `is_safe_name`.
        """
        self.address = listener.getsockname()[0]
        self.patience_s = patience_s
        self.next_error_at = 0.0
        self.listener = listener
        self.loop = asyncio.new_event_loop()
        self.loop.set_exception_handler(self._log_error)
        self.runner = web.AppRunner(
            self._app(),
            access_log=None,
            logger=_LOG,
            keepalive_timeout=patience_s,
            shutdown_timeout=0.1,
            handler_cancellation=True,  # stops an event stream as soon as its client disconnects
        )
        self.thread = threading.Thread(target=self._run, name="api", daemon=True)
        self.served: dict[web.RequestHandler, float] = {}
        """When each connection was last answered, or was accepted;
        infinite for event streams, which have no limit.
        """

    def start(self) -> None:
        """Start to accept calls. No event loop may be running in the calling thread."""
        self.loop.run_until_complete(self.runner.setup())
        self.loop.run_until_complete(web.SockSite(self.runner, self.listener, backlog=1024).start())
        self.thread.start()

    def stop(self) -> None:
        """Stop the thread and abort calls that are in progress."""
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join(STOP_S)

    def _run(self) -> None:
        sweeper = self.loop.create_task(self._sweep())
        self.loop.run_forever()
        sweeper.cancel()
        self.loop.run_until_complete(self.runner.cleanup())
        self.loop.close()

    def _app(self) -> web.Application:
        app = web.Application(client_max_size=MAX_BODY, middlewares=[self._guard])
        for (methods, path), command in COMMANDS.items():
            for method in methods.split("|"):
                app.router.add_route(method, path, partial(self._execute, command))
        app.router.add_route("POST", "/populate", self.populate)
        app.router.add_route("GET", "/holds", self.holds)
        release = partial(self._execute, ApiCall(204, Server.release))
        app.router.add_route("DELETE", "/holds/{receipt}", release)
        answers = (
            self.version,
            self.clock,
            self.metrics,
            self.receipts,
            self.traffic,
            self.events,
            self.tls,
        )
        for answer in answers:
            app.router.add_route("GET", f"/{answer.__name__}", answer)
        return app

    def _log_error(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Log an event instead of writing to stderr.

        asyncio's default handler writes to stderr, which blocks if nobody reads it.
        Logs at most one event per second:
        without free descriptors, accept() fails thousands of times in a row.
        """
        if loop.time() < self.next_error_at:
            return
        self.next_error_at = loop.time() + 1.0
        error = context.get("exception")
        event, reason = (
            "full" if isinstance(error, OSError) else "error",
            f"API: {context['message']}: {error!r}",
        )
        self.server.loop.submit(lambda: self.server.events.add(Event(event=event, reason=reason)))

    async def _sweep(self) -> None:
        """Abort connections that do not complete a request or do not read the answer."""
        pause = min(1.0, self.patience_s / 4)
        while True:
            await asyncio.sleep(pause)
            now = self.loop.time()
            connections = self.runner.server.connections if self.runner.server is not None else []
            self.served = {protocol: self.served.get(protocol, now) for protocol in connections}
            for protocol, since in self.served.items():
                late = now - since > self.patience_s + pause  # later than aiohttp's own 408
                if late and protocol.transport is not None:
                    protocol.transport.abort()

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Reject browsers, add a request id, and return errors in Toxiproxy's format."""
        if request.headers.get("User-Agent", "").startswith("Mozilla/"):
            return web.Response(status=403, text="User agent not allowed\n")
        if self._token and not _has_token(request, self._token):
            return web.Response(status=403, text="this proxy only answers its owner\n")
        host = _host(request)
        if host not in self.names and not is_numeric(host) and not is_safe_name(host, self.address):
            why = (
                f"host {host!r} is not allowed: "
                f"start the proxy with --allow-host {host} to allow it"
            )
            return web.Response(status=403, text=f"{why}\n")
        try:
            response = await handler(request)
        except ApiError as error:
            response = _error(error)
        except web.HTTPNotFound:
            return web.Response(status=404, text="404 page not found\n")
        except web.HTTPMethodNotAllowed:
            return web.Response(status=405)
        except ConnectionError:
            raise  # the client has disconnected
        except Exception as error:
            response = _error(ApiError(500, f"{type(error).__name__}: {error}"))
            reason = f"{request.method} {request.path}: {error!r}"
            self.server.loop.submit(
                lambda: self.server.events.add(Event(event="error", reason=reason))
            )
        if not response.prepared:
            response.headers["X-Toxiproxy-Request-Id"] = f"{next(_identifiers):020x}"
        self.served[request.protocol] = self.loop.time()
        return response

    async def call(self, command: Callable[[Server], T]) -> T:
        """Run `command` in the data thread and return its result.

        Raises ApiError if the command does.
        """
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()  # the command runs even if the client disconnects

        def run() -> None:
            try:
                future.set_result(command(self.server))
            except Exception as error:
                future.set_exception(error)

        self.server.loop.submit(run)
        return await asyncio.wrap_future(future)

    async def _execute(self, command: ApiCall, request: web.Request) -> web.Response:
        """Run a command from the table.

        If it has no answer, the query of GET /traffic also returns the traffic.
        """
        arguments: list[object] = [*request.match_info.values()]
        if command.body is not None:
            arguments.append(await self._body(request, command.body))
        answer = await self.call(lambda server: command.run(server, *arguments))
        if command.status != 204:
            return _json(answer, command.status)
        return await self.traffic(request) if "since" in request.query else web.Response(status=204)

    async def version(self, request: web.Request) -> web.Response:
        """GET /version."""
        return _json({"version": VERSION})

    async def clock(self, request: web.Request) -> web.Response:
        """GET /clock."""
        return _json(read_clocks())

    async def populate(self, request: web.Request) -> web.Response:
        """POST /populate."""
        try:
            bodies = await self._body(request, list[ProxyBody])
            proxies = await self.call(
                lambda server: [describe_proxy(p) for p in server.populate(bodies)]
            )
        except ApiError as error:
            return _json(
                {"error": str(error), "status": error.status, "proxies": error.proxies},
                error.status,
            )
        return _json({"proxies": proxies}, 201)

    # -- straybit's additions ----------------------------------------------------------------------

    async def metrics(self, request: web.Request) -> web.Response:
        """GET /metrics."""
        counters = await self.call(lambda server: Counters(server.proxies.values()))
        return web.Response(body=generate_latest(counters), headers={"Content-Type": METRICS_TYPE})

    async def tls(self, request: web.Request) -> web.Response:
        """GET /tls: the `TlsStatus` of each TCP proxy."""

        def read(server: Server) -> object:
            links = (proxy for proxy in server.proxies.values() if isinstance(proxy, TcpProxy))
            return {link.name: link.tls_status() for link in links}

        return _json(await self.call(read))

    async def receipts(self, request: web.Request) -> web.Response:
        """Return the receipts, oldest first.

        GET /receipts[?proxy=NAME][&toxic=NAME][&connection=N][&delivered=true|false][&since=SEQ]
        """
        wanted = read_query(request.query, ReceiptQuery)
        receipts = [
            one
            for one in await self.call(lambda server: server.book.since(wanted.since))
            if wanted.wants(one)
        ]
        portions = []
        for start in range(0, len(receipts), PORTION):
            portions.append(msgspec.json.encode(receipts[start : start + PORTION])[1:-1])
            await asyncio.sleep(0)
        return web.Response(body=b"[" + b",".join(portions) + b"]", content_type="application/json")

    async def holds(self, request: web.Request) -> web.Response:
        """GET /holds: the receipts of held messages, oldest first. See `HOLDS_WAIT_S`."""
        async with self._watch_events() as news:
            holds = await self.call(Server.holds)
            if not holds:
                with suppress(TimeoutError):
                    await asyncio.wait_for(news.wait(), HOLDS_WAIT_S)
                holds = await self.call(Server.holds)
        return _json([holds[number].receipt for number in sorted(holds)])

    async def traffic(self, request: web.Request) -> web.Response:
        """Return the traffic of the links that have the toxic `observe`, and all receipts.

        GET /traffic[?since=SEQ][&receipts=SEQ]

        The answer includes everything that clients sent before the call.
        """
        query = read_query(request.query, TrafficQuery)
        await self.call(
            lambda _: None
        )  # by its next turn, the data thread has read all data that was ready before

        def read(server: Server) -> ObservedTraffic:
            return ObservedTraffic(
                server.traffic.since(query.since), server.book.since(query.receipts)
            )

        return _json(await self.call(read))

    async def events(self, request: web.Request) -> web.StreamResponse:
        """GET /events[?since=SEQ][&follow=true]: NDJSON.

        A gap in the numbers means that older events were dropped.
        """
        query = read_query(request.query, EventQuery)
        response = web.StreamResponse(headers={"Content-Type": "application/x-ndjson"})
        self.served[request.protocol] = inf
        await response.prepare(request)
        async with self._watch_events() as news:
            while True:
                news.clear()
                events = (await self.call(lambda server: server.events.since(query.since)))[
                    :PORTION
                ]
                if events:
                    await response.write(
                        b"".join(msgspec.json.encode(event) + b"\n" for event in events)
                    )
                    query.since = events[-1].seq + 1
                elif query.follow:
                    await news.wait()
                else:
                    break
        return response

    @asynccontextmanager
    async def _watch_events(self) -> AsyncIterator[asyncio.Event]:
        """Yield a flag that is set whenever an event is logged."""
        news = asyncio.Event()

        def wake(_: Event) -> None:
            self.loop.call_soon_threadsafe(news.set)

        listeners = self.server.events.listeners
        try:
            await self.call(lambda _: listeners.append(wake))
            yield news
        finally:
            self.server.loop.submit(lambda: listeners.remove(wake))

    async def _body(self, request: web.Request, kind: type[T]) -> T:
        try:
            text = await asyncio.wait_for(request.read(), self.patience_s)
        except web.HTTPRequestEntityTooLarge as error:
            raise ApiError(413, f"bad request body: more than {MAX_BODY} bytes") from error
        except TimeoutError as error:
            raise ApiError(
                408, f"bad request body: still incomplete after {self.patience_s:g} s"
            ) from error
        body = read_body(text, kind)
        proxies = [
            one
            for one in (body if isinstance(body, list) else [body])
            if isinstance(one, ProxyBody)
        ]
        if proxies:
            await self.loop.run_in_executor(None, look_up_hosts, proxies)
        return body


class Counters(Collector):
    """The bytes that each proxy has received and sent in each direction.

    Must be created in the data thread.
    """

    def __init__(self, proxies: Iterable[Proxy]) -> None:
        received = CounterMetricFamily(
            "toxiproxy_proxy_received_bytes", "Bytes received", labels=_METRIC_LABELS
        )
        sent = CounterMetricFamily(
            "toxiproxy_proxy_sent_bytes", "Bytes sent", labels=_METRIC_LABELS
        )
        for proxy in proxies:
            for name, direction in DIRECTIONS.items():
                labels, counts = (
                    (name, proxy.name, proxy.listen, proxy.upstream),
                    proxy.counts(direction),
                )
                received.add_metric(labels, counts[0])
                sent.add_metric(labels, counts[1])
        self._families = (received, sent)

    def collect(self) -> Iterable[CounterMetricFamily]:
        """Return the counters."""
        return self._families


def _has_token(request: web.Request, token: str) -> bool:
    given = request.headers.get("Authorization", "")
    return given.isascii() and secrets.compare_digest(given, f"Bearer {token}")


def _host(request: web.Request) -> str:
    """Return the host name in the request.

    A page that uses DNS rebinding cannot send an allowed one.
    """
    try:
        parts = urlsplit(f"//{request.headers.get('Host', 'localhost')}")
        return (parts.hostname or "") if parts.username is None else ""
    except ValueError:  # an invalid address in brackets
        return ""


def _json(value: object, status: int = 200) -> web.Response:
    return web.Response(
        status=status, body=msgspec.json.encode(value), content_type="application/json"
    )


def _error(error: ApiError) -> web.Response:
    body = msgspec.json.encode({"error": str(error), "status": error.status}) + b"\n"
    return web.Response(
        status=error.status, body=body, headers={"Content-Type": "text/plain; charset=utf-8"}
    )
