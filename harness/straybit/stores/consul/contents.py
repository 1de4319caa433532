"""Read the user's keys in Consul."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from urllib.parse import quote

from straybit.stores.own_data.contents import (
    EXPIRING,
    MAX_SINGLE_READS,
    UNSHARDED,
    Contents,
    Item,
    Parts,
    Sample,
    digest_of,
    order_by_version,
)
from straybit.stores.surveyor import OWN_PREFIX


def read_keys(get: Callable[[str], Any], sample: Sample) -> Parts:
    """Read the first keys. One that a session holds may expire."""
    keys = sorted(key for key in get("kv/?keys&stale") if not key.startswith(OWN_PREFIX))
    chosen = keys[: min(sample.max_items, MAX_SINGLE_READS)]
    items = {}
    for key in chosen:
        for pair in get(f"kv/{quote(key)}?stale"):
            item = Item(digest_of((pair["Value"] or "").encode()), pair["ModifyIndex"])
            items[key] = EXPIRING if pair.get("Session") else item
    is_sample = len(chosen) < len(keys)
    contents = Contents(items=order_by_version(items), is_sample=is_sample, is_ordered=True)
    return {UNSHARDED: contents}
