"""The storage node: its listener, its state, and the assignment of requests to services."""

from __future__ import annotations

import asyncio
import hmac
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import web

from straybit_nodes import machine
from straybit_nodes.config import NodeConfig
from straybit_nodes.control import BadCommandError, Routes
from straybit_nodes.edges import Edges
from straybit_nodes.gossip.sibling import Sibling
from straybit_nodes.storage.answers import S3Reply
from straybit_nodes.storage.body import announce_large, read_raw
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.errors import Refused, S3Error
from straybit_nodes.storage.findings import Findings
from straybit_nodes.storage.front import Front
from straybit_nodes.storage.host import HostClock, host_routes, list_host_faults
from straybit_nodes.storage.legs import TOKEN_HEADER, RemoteReplica
from straybit_nodes.storage.listener import Limits, S3Listener, own_headers
from straybit_nodes.storage.mender import Mender
from straybit_nodes.storage.replica import LocalReplica
from straybit_nodes.storage.replicas import ReplicaService
from straybit_nodes.storage.request import MAX_BODY, parse_request
from straybit_nodes.storage.scrub import Scrubber
from straybit_nodes.storage.service import S3Service
from straybit_nodes.storage.sigv4 import Credentials
from straybit_nodes.storage.store import ObjectStore
from straybit_nodes.topology import Service, ServiceKind


class StorageNode:
    """One storage node, which coordinates clients' requests and answers those of other nodes from its own store.

    `sibling` is its connection to the gossip node of the same server.
    While the node is held or stopped, it answers every request with 503.
    """

    def __init__(self, config: NodeConfig, edges: Edges, sibling: Sibling, limits: Limits | None = None) -> None:
        self._config = config
        self._edges = edges
        self._sibling = sibling
        self._findings = Findings(edges)
        self._store = ObjectStore(Path(config.data_dir))
        self._clock = HostClock()
        self._checksums = "content-checksum" in config.defences
        name = config.service.name
        on_damage = partial(self._on_damage, "read-verify")
        local = LocalReplica(name, self._store, verify="read-verify" in config.defences, on_damage=on_damage)
        others = (m for m in config.members if m.kind is ServiceKind.GOSSIP and m.region == config.service.region)
        remote = [self._remote(member) for member in others if member.number != config.service.number]
        self._coordinator = Coordinator(
            name,
            (local, *remote),
            compare="replica-compare" in config.defences,
            deadline_s=config.rules.deadline_s,
            order=self._findings.suspects.order,
            now_ns=self._clock.now_ns,
            on_divergence=lambda *name: self._mender.note(*name),  # noqa: PLW0108 - there is no mender yet
            on_conflict=self._findings.conflict,
        )
        self._mender = Mender(self._coordinator, self._store, self._findings.mended)
        self._scrubber = Scrubber(self._store, partial(self._on_damage, "scrub"))
        self.listener = S3Listener(self._handle, edges.log, limits or Limits())
        service = S3Service(self._coordinator, checksums=self._checksums)
        self._front = Front(
            service,
            checksums=self._checksums,
            credentials=Credentials(config.access_key, config.secret_key) if config.access_key else None,
            now_ns=self._clock.now_ns,
        )
        self._replicas = ReplicaService(local, checksums=self._checksums)
        self.state = "held"
        """`held`, `running` or `stopped`."""

    async def open(self) -> None:
        """Open the store, listen, and start unless held. Raises OSError."""
        await asyncio.to_thread(self._store.open)
        await self.listener.open(*self._config.listen)
        if not self._config.held:
            await self.resume(None)

    async def close(self) -> None:
        """Stop, then close the listener."""
        await self.stop()
        await self.listener.close()

    def routes(self) -> Routes:
        """Return the control port's routes."""
        return {
            **host_routes(self._store, self._clock, self._scrubber, self._mender),
            ("GET", "/frames"): lambda ask: self._sibling.frames.since(ask.get("since", int, 0)),
        }

    def view(self) -> dict[str, Any]:
        """See Node. Contains the entries received from the gossip node of the same server."""
        return {
            "name": self._config.service.name,
            "now": machine.monotonic(),
            "state": self.state,
            "entries": self._sibling.entries(),
            "busy": len(self._coordinator.legs.tasks),
            "inflight": self.listener.inflight,
            "changed": list_host_faults(self._store, self._clock),
            "unwritten": self._edges.log.lost,
        }

    async def stop(self) -> None:
        """See Node. Requests in progress are completed first."""
        if self.state != "stopped":
            self.state = "stopped"
            self._edges.log.write("state", state="stopped")
        await self._mender.background.stop()
        await self._scrubber.background.stop()
        await self.listener.quiet(self._coordinator.legs.idle)
        await self._sibling.stop()

    def _on_damage(self, defence: str, bucket: str, key: str, why: str) -> None:
        self._findings.damage_at_rest(defence, bucket, key, why)
        self._mender.note(bucket, key)

    async def clear(self) -> None:
        """See Node. Objects are kept; only the state from gossip is forgotten."""
        if self.state != "stopped":
            raise BadCommandError(409, f"this node is {self.state}; stop it before it is cleared")
        self._sibling.clear()

    async def resume(self, contacts: tuple[str, ...] | None) -> None:
        """See Node. `contacts` only matters to the gossip node."""
        del contacts
        if self.state != "running":
            self.state = "running"
            self._edges.log.write("state", state="running")
            await self._sibling.start()
            self._mender.start()
            if "scrub" in self._config.defences:
                self._scrubber.background.start()

    async def _handle(self, request: web.BaseRequest, hold: Callable[[int], None]) -> web.Response:
        try:
            response = _response(await self._answer(request, hold))
        except Exception as error:  # an error in one request must not stop the node
            if isinstance(error, Refused):
                target, code = request.raw_path, error.code
                self._findings.refused("content-checksum", request.method, target, str(error), code=code)
            response = self.listener.refusal(request, error)
        self._edges.metrics.count("requests", str(response.status))
        return response

    async def _answer(self, request: web.BaseRequest, hold: Callable[[int], None]) -> S3Reply:
        if self.state != "running":
            raise S3Error("ServiceUnavailable", f"The node is {self.state}.")
        self.listener.admit()
        token = request.headers.get(TOKEN_HEADER)
        if token is not None:
            return await self._answer_leg(request, token, hold)
        return await self._front.answer(request, parse_request(request.method, request.raw_path), hold)

    async def _answer_leg(self, request: web.BaseRequest, token: str, hold: Callable[[int], None]) -> S3Reply:
        if not hmac.compare_digest(token.encode(errors="replace"), self._config.token.encode()):
            raise S3Error("AccessDenied", "Access Denied")
        body = await read_raw(request, hold, MAX_BODY) if request.method == "PUT" else b""
        hold = announce_large(request, hold)
        return await self._replicas.handle(request.method, request.raw_path, request.headers, body, hold=hold)

    def _remote(self, member: Service) -> RemoteReplica:
        """Return the storage node that belongs to a gossip member."""
        return RemoteReplica(
            f"storage-{member.number}",
            member.name,
            places=self._sibling,
            dials=self._edges.dials,
            token=self._config.token,
            checksums=self._checksums,
            on_failure=self._findings.failed_leg,
            on_damage=partial(self._findings.refused, "content-checksum"),
        )


def _response(answer: S3Reply) -> web.Response:
    headers = {**own_headers(), **answer.headers}
    if answer.length is not None:
        headers["Content-Length"] = str(answer.length)
    return web.Response(status=answer.status, body=answer.body, headers=headers)
