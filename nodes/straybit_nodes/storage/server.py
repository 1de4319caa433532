"""The storage node: its listener, state, request dispatch and control routes."""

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
from straybit_nodes.control import Ask, BadCommandError, Routes
from straybit_nodes.edges import Edges
from straybit_nodes.gossip.sibling import Sibling
from straybit_nodes.storage.answers import S3Reply
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.copies import copy_routes
from straybit_nodes.storage.errors import Refused, S3Error
from straybit_nodes.storage.front import Front
from straybit_nodes.storage.listener import Limits, S3Listener, own_headers
from straybit_nodes.storage.parts import is_parts
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.storage.repair import Mender
from straybit_nodes.storage.replica import LocalReplica
from straybit_nodes.storage.replica_rpc import TOKEN_HEADER, LegService, RemoteReplica, target_of
from straybit_nodes.storage.scrub import Scrubber
from straybit_nodes.storage.service import S3Service
from straybit_nodes.storage.signatures import Credentials
from straybit_nodes.storage.store import ObjectStore

_SCRUB_RATE = 1e9
"""Bytes per second for a scrub that was requested through the control port."""


class StorageNode:
    """One storage node.

    It coordinates clients' requests, and answers those of other nodes from its own store.
    `sibling` is its connection to the gossip node of the same server.
    While the node is held or stopped, it answers every request with 503.
    """

    def __init__(
        self, config: NodeConfig, edges: Edges, sibling: Sibling, limits: Limits | None = None
    ) -> None:
        self._config = config
        self._edges = edges
        self._sibling = sibling
        self._store = ObjectStore(Path(config.data_dir))
        name, now_ns = config.service.name, self._store.host.now_ns
        checksums = "content-checksum" in config.defences
        region = self._region = StorageRegion(config, edges, sibling.place)
        local = LocalReplica(
            self._store, "read-verify" in config.defences, partial(self._on_damage, "read-verify")
        )
        on_bad_reply = partial(self._report, "content-checksum", algorithm="crc32c")
        remote = {
            node: RemoteReplica(node, region, config.token, checksums, on_bad_reply)
            for node in region.members
        }
        self._coordinator = Coordinator(
            name,
            remote | {name: local},  # this node needs no legs to itself
            compare="replica-compare" in config.defences,
            deadline_s=config.rules.deadline_s,
            order=region.order,
            now_ns=now_ns,
            on_divergence=lambda *name: self._mender.note(*name),  # noqa: PLW0108 - there is no mender yet
            on_conflict=lambda bucket, key, why: self._report(
                "replica-compare", "GET", target_of(bucket, key), why
            ),
        )
        self._mender = Mender(self._coordinator, self._store, self._on_mended)
        self._scrubber = Scrubber(self._store, partial(self._on_damage, "scrub"))
        self.listener = S3Listener(self._handle, edges.log, limits or Limits())
        credentials = (
            Credentials(config.access_key, config.secret_key) if config.access_key else None
        )
        self._front = Front(S3Service(self._coordinator, checksums), credentials, now_ns)
        self._legs = LegService(local, checksums)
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
            **_host_routes(self._store, self._scrubber, self._mender),
            **copy_routes(self._store, self._coordinator),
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
            "suspected": self._region.suspected(),
            "changed": self._store.host.list_faults(),
            "unwritten": self._edges.log.lost,
        }

    async def stop(self) -> None:
        """See Node. Requests in progress are completed first."""
        if self.state != "stopped":
            self.state = "stopped"
            self._edges.log.write("state", state="stopped")
        await self._mender.background.stop()
        await self._scrubber.background.stop()
        await self.listener.wait_idle(self._coordinator.legs.wait_idle)
        await self._sibling.stop()

    async def clear(self) -> None:
        """See Node. Objects are kept; only the state from gossip is forgotten."""
        if self.state != "stopped":
            raise BadCommandError(409, f"this node is {self.state}; stop it before it is cleared")
        self._sibling.clear()

    async def resume(self, contacts: tuple[str, ...] | None) -> None:
        """See Node. `contacts` only matters to the gossip node."""
        if self.state != "running":
            self.state = "running"
            self._edges.log.write("state", state="running")
            await self._sibling.start()
            self._mender.start()
            if "scrub" in self._config.defences:
                self._scrubber.background.start()

    async def _handle(self, request: web.BaseRequest, hold: Callable[[int], None]) -> web.Response:
        try:
            answer = await self._answer(request, hold)
            response = web.Response(
                status=answer.status, body=answer.body, headers={**own_headers(), **answer.headers}
            )
        except Exception as error:  # an error in one request must not stop the node
            if isinstance(error, Refused):
                details = {"code": error.code, "algorithm": error.algorithm}
                self._report(
                    "content-checksum", request.method, request.raw_path, str(error), **details
                )
            response = self.listener.refusal(request, error)
        self._edges.metrics.count("requests", str(response.status))
        return response

    async def _answer(self, request: web.BaseRequest, hold: Callable[[int], None]) -> S3Reply:
        if self.state != "running":
            raise S3Error("ServiceUnavailable", f"The node is {self.state}.")
        self.listener.admit()
        token = request.headers.get(TOKEN_HEADER)
        if token is None:
            return await self._front.answer(request, hold)
        if not hmac.compare_digest(token.encode(errors="replace"), self._config.token.encode()):
            raise S3Error("AccessDenied", "Access Denied")
        return await self._legs.answer(request, hold)

    def _report(
        self,
        defence: str,
        method: str,
        target: str,
        why: str,
        *,
        code: str = "",
        algorithm: str = "",
    ) -> None:
        """Log and count that `defence` refused a request or found damage.

        `code` is the resulting S3 error, and `algorithm` the checksum that did not match.
        """
        self._edges.metrics.count("detections", defence)
        request = {"method": method, "target": target}
        self._edges.log.write(
            "refused", defence=defence, **request, code=code, algorithm=algorithm, why=why
        )

    def _on_damage(self, defence: str, bucket: str, key: str, why: str) -> None:
        """Report a file that `read-verify` or `scrub` quarantined, and queue it for repair."""
        self._edges.metrics.count("quarantined")
        self._report(defence, "GET", target_of(bucket, key), why, algorithm="crc32c")
        self._mender.note(bucket, key)

    def _on_mended(self, bucket: str, key: str) -> None:
        self._edges.metrics.count("mended")
        self._edges.log.write("mended", target=target_of(bucket, key))


def _host_routes(store: ObjectStore, scrubber: Scrubber, mender: Mender) -> Routes:
    """Return the control routes for a storage node's host.

    Each fault returns the values before and after.
    """
    host = store.host

    def objects(_: Ask) -> object:
        names = ("bucket", "key", "size", "etag", "stamp", "crc")
        kept = [
            record for record in store.records() if not (record.deleted or is_parts(record.bucket))
        ]
        return [{name: getattr(record, name) for name in names} for record in kept]

    def rot(ask: Ask) -> object:
        where = (
            ask.get("bucket", str),
            ask.get("key", str),
            ask.get("offset", int),
            None if ask.get("any_bit", bool, False) else ask.get("bit", int),
        )
        try:
            before, after = store.rot(*where, control=ask.get("control", bool, False))
        except LookupError as error:
            raise BadCommandError(404, str(error)) from None
        return {"before": before, "after": after}

    def disk(ask: Ask) -> object:
        before = {"delay_ms": round(host.delay_s * 1000), "free": host.free}
        delay_ms, free = ask.get("delay_ms", int, 0), ask.get("free", int, -1)
        if not 0 <= delay_ms <= 60_000 or free < -1:
            raise BadCommandError(
                400, "delay_ms must be 0 to 60000, free bytes from 0 up, or -1 for a disk with room"
            )
        host.delay_s = delay_ms / 1000
        host.free = None if free < 0 else free
        return {"before": before, "after": {"delay_ms": delay_ms, "free": host.free}}

    def wrong_clock(ask: Ask) -> object:
        before, host.offset_s = host.offset_s, ask.get("offset_s", float)
        return {"before": before, "after": host.offset_s}

    async def scrub(_: Ask) -> object:
        looked, damaged = await scrubber.one_pass(_SCRUB_RATE)
        return {"looked": looked, "damaged": damaged}

    async def mend(_: Ask) -> object:
        return {"done": await mender.work(), "waiting": mender.waiting}

    return {
        ("GET", "/objects"): objects,
        ("GET", "/health"): lambda _: {
            "damaged": len(store.damaged()) + store.unnamed,
            "waiting": mender.waiting,
        },
        ("POST", "/rot"): rot,
        ("POST", "/disk"): disk,
        ("POST", "/clock"): wrong_clock,
        ("POST", "/scrub"): scrub,
        ("POST", "/mend"): mend,
    }
