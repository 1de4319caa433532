"""The control port, through which a harness inspects and controls a node.

All requests need the run's token.
"""

from __future__ import annotations

import hmac
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Protocol

import msgspec
from aiohttp import web

from straybit_nodes.listening import Listener
from straybit_nodes.metrics import CONTENT_TYPE, Metrics
from straybit_nodes.web import HttpListener

_BODY_LIMIT = 64 * 1024


class BadCommandError(Exception):
    """Raised to refuse a command with an HTTP status of 4xx and a message."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


class Ask(msgspec.Struct, frozen=True):
    """The arguments of one control request: the members of its JSON body, and its query."""

    arguments: Mapping[str, Any]

    def get(self, name: str, kind: Any, default: object = None) -> Any:  # noqa: ANN401 - a value of the type `kind`
        """Return an argument; `default` replaces a missing one. Raises BadCommandError 400."""
        value = self.arguments.get(name, default)
        try:
            return msgspec.convert(value, kind, strict=not isinstance(value, str))
        except msgspec.ValidationError as error:
            raise BadCommandError(400, f"{name} cannot be {value!r}: {error}") from None


Route = Callable[[Ask], object]
"""Returns the answer as text or an object to encode as JSON (None for an empty one),
or an awaitable of it.
"""
Routes = Mapping[tuple[str, str], Route]


class Node(Protocol):
    """A node of any kind."""

    @property
    def listener(self) -> Listener:
        """Return the listener of the node's main service."""

    @property
    def state(self) -> str:
        """Return `held`, `running` or `stopped`."""

    async def open(self) -> None:
        """Listen on `config.listen`, and start unless `config.held`.

        Raises OSError if the port is taken.
        """

    async def close(self) -> None:
        """Stop the node and release everything it has opened."""

    def routes(self) -> Routes:
        """Return the routes of its control port in addition to those that every node has."""

    def view(self) -> dict[str, Any]:
        """Return the node's view of the cluster as an object for JSON."""

    async def stop(self) -> None:
        """Stop all traffic to other servers and refuse requests.

        Return when no request is in progress.
        """

    async def clear(self) -> None:
        """Forget all state from gossip. Raises BadCommandError 409 unless the node is stopped."""

    async def resume(self, contacts: tuple[str, ...] | None) -> None:
        """Start the node; `contacts` limits which members are contacted first."""


async def state_after(node: Node, change: Awaitable[None]) -> object:
    """Wait for `change`, and return the answer that reports the node's new state."""
    await change
    return {"state": node.state}


def control_routes(name: str, node: Node) -> Routes:
    """Return the routes that every node has in addition to /metrics."""
    return {
        ("GET", "/healthz"): lambda _: {"name": name, "state": node.state},
        ("GET", "/view"): lambda _: node.view(),
        ("POST", "/stop"): lambda _: state_after(node, node.stop()),
        ("POST", "/clear"): lambda _: state_after(node, node.clear()),
        ("POST", "/resume"): lambda ask: state_after(
            node, node.resume(ask.get("contacts", tuple[str, ...] | None))
        ),
    }


class ControlServer:
    """The control port of one node.

    Answers 401 without the token and 404 for an unknown path, otherwise JSON.
    """

    def __init__(self, token: str, metrics: Metrics, routes: Routes) -> None:
        self._secret = f"Bearer {token}".encode()
        self._routes = {("GET", "/metrics"): lambda _: metrics.text(), **routes}
        self.listener = HttpListener(self._handle)

    async def answer(self, method: str, path: str, ask: Ask) -> bytes:
        """Handle a request; return the body of the reply: JSON, or the text of /metrics.

        Raises BadCommandError.
        """
        route = self._routes.get((method, path))
        if route is None:
            raise BadCommandError(404, f"this node has no {method} {path}")
        answer = route(ask)
        if isinstance(answer, Awaitable):
            answer = await answer
        return (
            answer
            if isinstance(answer, bytes)
            else msgspec.json.encode({} if answer is None else answer)
        )

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        method, path = request.method, request.rel_url.path
        try:
            self._authorize(request)
            status, body = (
                200,
                await self.answer(method, path, Ask({**request.query, **await _read(request)})),
            )
        except BadCommandError as error:
            status, body = error.status, msgspec.json.encode({"error": str(error)})
        kind = CONTENT_TYPE if status == 200 and path == "/metrics" else "application/json"
        return web.Response(status=status, body=body, headers={"Content-Type": kind})

    def _authorize(self, request: web.BaseRequest) -> None:
        given = request.headers.get("Authorization", "").encode(errors="surrogateescape")
        if not hmac.compare_digest(given, self._secret):
            raise BadCommandError(
                401, "this port needs the run's token as Authorization: Bearer TOKEN"
            )


_OBJECT = msgspec.json.Decoder(dict[str, Any])


async def _read(request: web.BaseRequest) -> dict[str, Any]:
    data = await request.read()
    if len(data) > _BODY_LIMIT:
        raise BadCommandError(413, f"the body is longer than {_BODY_LIMIT} bytes")
    try:
        return _OBJECT.decode(data or b"{}")
    except msgspec.DecodeError as error:
        raise BadCommandError(400, f"the body is not a JSON object: {error}") from None
