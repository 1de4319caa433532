"""The control routes that show a test of bit rot what a node stores, and what it would serve."""

from __future__ import annotations

import hashlib

from straybit_nodes.control import Ask, BadCommandError, Routes
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import Damaged, Record, block_crcs
from straybit_nodes.storage.store import ObjectStore


def copy_routes(store: ObjectStore, coordinator: Coordinator) -> Routes:
    """Return the routes. Each describes one object, and returns no members if there is none."""

    def stored(ask: Ask) -> object:
        try:
            return _describe(*store.read(ask.get("bucket", str), ask.get("key", str), verify=False))
        except (Damaged, OSError):
            return {}

    async def served(ask: Ask) -> object:
        try:
            version = await coordinator.fetch(ask.get("bucket", str), ask.get("key", str))
        except S3Error as error:
            raise BadCommandError(503, str(error)) from None
        return {} if version is None else _describe(*version)

    return {("POST", "/stored"): stored, ("POST", "/served"): served}


def _describe(record: Record, data: bytes) -> dict[str, object]:
    return {
        "stamp": record.stamp,
        "digest": hashlib.sha256(data).hexdigest(),
        "is_sound": block_crcs(data) == record.blocks,
    }
