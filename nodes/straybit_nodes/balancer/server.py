"""The load balancer: its two listeners, its state, and its log of requests."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

import msgspec
from aiohttp import web

from straybit_nodes import machine
from straybit_nodes.balancer.relay import Account, Relay
from straybit_nodes.balancer.route import Router
from straybit_nodes.config import NodeConfig
from straybit_nodes.control import Routes
from straybit_nodes.edges import Edges
from straybit_nodes.gossip.member import GossipMember, member_routes
from straybit_nodes.http1 import Framing, HttpReply, Request
from straybit_nodes.storage.body import FRAMING, read_raw
from straybit_nodes.storage.digests import checksum_header
from straybit_nodes.storage.errors import S3Error, error_code
from straybit_nodes.storage.listener import Limits, S3Listener
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.storage.request import MAX_BODY

LIMITS = Limits(inflight=512)
_HOP_BY_HOP = (
    "connection content-length expect keep-alive proxy-authenticate proxy-authorization "
    "proxy-connection "
    "te trailer transfer-encoding upgrade"
)
HOP_BY_HOP = frozenset(_HOP_BY_HOP.split())
"""Headers that concern one connection (RFC 9110, 7.6.1), and framing headers,
which are written again.
"""


class BalancerNode:
    """A gossip member that also serves HTTP clients. It answers `Expect: 100-continue` itself."""

    def __init__(
        self, config: NodeConfig, edges: Edges, member: GossipMember, limits: Limits = LIMITS
    ) -> None:
        self._config = config
        self._edges = edges
        self._member = member
        region = self._region = StorageRegion(config, edges, member.place)
        self._router = Router(region)
        self._relay = Relay(region, deadline_s=config.rules.deadline_s)
        self.listener = S3Listener(self._handle, edges.log, limits)
        self._serving = False
        self._refused: WeakKeyDictionary[object, int] = WeakKeyDictionary()
        """Number of refused digests for each client connection."""
        self._most_refused = 0

    @property
    def state(self) -> str:
        """Return the state of the gossip member: `held`, `running` or `stopped`."""
        return self._member.state

    async def open(self) -> None:
        """Listen for gossip and clients; start unless held.

        Raises OSError, and ValueError without `gossip_listen`.
        """
        if self._config.gossip_listen is None:
            raise ValueError(
                f"{self._config.service.name} is a balancer and needs gossip_listen in its "
                "configuration"
            )
        await self._member.open()
        await self.listener.open(*self._config.listen)
        self._serving = not self._config.held

    async def close(self) -> None:
        """Stop the node and close its listeners."""
        self._serving = False
        await self.listener.close()
        await self._member.close()

    def routes(self) -> Routes:
        """Return the routes of the control port."""
        return member_routes(self._member)

    def view(self) -> dict[str, Any]:
        """See Node."""
        return {
            **self._member.view(),
            "inflight": self.listener.inflight,
            "suspected": self._region.suspected(),
        }

    async def stop(self) -> None:
        """See Node. Requests in progress are completed first; each has a deadline."""
        self._serving = False
        await self.listener.wait_idle()
        await self._member.stop()

    async def clear(self) -> None:
        """See Node."""
        await self._member.clear()

    async def resume(self, contacts: tuple[str, ...] | None) -> None:
        """See Node."""
        await self._member.resume(contacts)
        self._serving = True

    async def _handle(self, request: web.BaseRequest, hold: Callable[[int], None]) -> web.Response:
        began = machine.monotonic()
        account = Account()
        try:
            response = await self._answer(request, account, hold)
        except Exception as error:  # an error in one request must not stop the node
            account.code = error.code if isinstance(error, S3Error) else "InternalError"
            response = self.listener.refusal(request, error)
        account.status = response.status
        self._count(request, account, machine.monotonic() - began)
        return response

    async def _answer(
        self, request: web.BaseRequest, account: Account, hold: Callable[[int], None]
    ) -> web.Response:
        if not self._serving:
            raise S3Error("ServiceUnavailable", f"The balancer is {self.state}.")
        self.listener.admit()
        body = await read_raw(request, hold, MAX_BODY + FRAMING)
        account.checksum = checksum_header(request.headers) if body else ""
        statuses = {owner: entry["status"] for owner, entry in self._member.entries().items()}
        candidates = self._router.candidates(
            request.method, request.raw_path, statuses, self._member.marked()
        )
        reply = await self._relay.send(_relayed_request(request, body), candidates, account, hold)
        account.code = error_code(reply.body) if reply.status >= 400 else ""
        return _response(reply)

    def _count(self, request: web.BaseRequest, account: Account, seconds: float) -> None:
        metrics = self._edges.metrics
        metrics.count("requests", str(account.status))
        if account.checksum:
            metrics.count("checksum_requests")
            if account.rejected:
                metrics.count("checksum_rejected")
                client = (
                    request.transport or request
                )  # a client that has disconnected sends no more requests
                refused = self._refused[client] = self._refused.get(client, 0) + 1
                if refused > self._most_refused:
                    self._most_refused = refused
                    metrics.count("checksum_rejected_one_client")
        fields = {**msgspec.structs.asdict(account), "seconds": round(seconds, 6)}
        self._edges.log.write("request", method=request.method, target=request.raw_path, **fields)


def _relayed_request(request: web.BaseRequest, body: bytes) -> Request:
    headers = tuple(
        (name.decode("latin-1"), value.decode("utf-8", "surrogateescape"))
        for name, value in request.raw_headers
        if name.lower().decode("latin-1") not in HOP_BY_HOP
    )
    framing: Framing = "none"
    if request.content_length is not None:
        framing = "length"
    elif body or "chunked" in request.headers.get("transfer-encoding", "").lower():
        framing = "chunked"
    return Request(request.method, request.raw_path, headers, body, framing)


def _response(reply: HttpReply) -> web.Response:
    reason = reply.reason if reply.reason.isprintable() and reply.reason else None
    response = web.Response(status=reply.status, reason=reason, body=reply.body)
    for name, value in reply.headers:
        if name.lower() == "content-length":
            response.headers["Content-Length"] = value
        elif name.lower() not in HOP_BY_HOP:
            response.headers.add(name, value)
    return response
