"""The control port's commands for the host of a storage node: its files, disk and clock."""

from __future__ import annotations

from straybit_nodes.control import Ask, BadCommandError, Routes
from straybit_nodes.storage.mender import Mender
from straybit_nodes.storage.parts import is_parts
from straybit_nodes.storage.scrub import Scrubber
from straybit_nodes.storage.store import ObjectStore

_SCRUB_RATE = 1e9
"""Bytes per second for a scrub that was requested through the control port."""


def host_routes(store: ObjectStore, scrubber: Scrubber, mender: Mender) -> Routes:
    """Return the control routes for a storage node's host. Each fault returns the values before and after."""
    host = store.host

    def objects(_: Ask) -> object:
        names = ("bucket", "key", "size", "etag", "stamp", "crc")
        kept = [record for record in store.records() if not (record.deleted or is_parts(record.bucket))]
        return [{name: getattr(record, name) for name in names} for record in kept]

    def rot(ask: Ask) -> object:
        where = ask.get("bucket", str), ask.get("key", str), ask.get("offset", int), ask.get("bit", int)
        try:
            before, after = store.rot(*where)
        except LookupError as error:
            raise BadCommandError(404, str(error)) from None
        return {"before": before, "after": after}

    def disk(ask: Ask) -> object:
        before = {"delay_ms": round(host.delay_s * 1000), "free": host.free}
        delay_ms, free = ask.get("delay_ms", int, 0), ask.get("free", int, -1)
        if not 0 <= delay_ms <= 60_000 or free < -1:
            raise BadCommandError(400, "delay_ms must be 0 to 60000, free bytes from 0 up, or -1 for a disk with room")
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
        ("GET", "/health"): lambda _: {"damaged": len(store.damaged()) + store.unnamed, "waiting": mender.waiting},
        ("POST", "/rot"): rot,
        ("POST", "/disk"): disk,
        ("POST", "/clock"): wrong_clock,
        ("POST", "/scrub"): scrub,
        ("POST", "/mend"): mend,
    }
