"""Read the user's keys in etcd."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from straybit.stores.etcd.survey import OTHER_KEYS
from straybit.stores.own_data.contents import (
    EXPIRING,
    MAX_SAMPLE_BYTES,
    UNSHARDED,
    Contents,
    Item,
    Parts,
    Sample,
    digest_of,
)

PAGE_KEYS = 200

_Ask = Callable[[str, object], Any]


def read_keys(ask: _Ask, sample: Sample) -> Parts:
    """Read the first keys. One with a lease may expire."""
    items: dict[str, Item] = {}
    read_bytes = 0
    for pair in _pairs(ask, min(PAGE_KEYS, sample.max_items)):
        if len(items) >= sample.max_items or read_bytes > MAX_SAMPLE_BYTES:
            return {UNSHARDED: Contents(items=items, is_sample=True)}
        value = pair.get("value", "").encode()
        read_bytes += len(value)
        item = Item(digest_of(value), pair.get("mod_revision"))
        items[pair["key"]] = EXPIRING if int(pair.get("lease", 0)) else item
    return {UNSHARDED: Contents(items=items)}


def _pairs(ask: _Ask, page_size: int) -> Iterator[Mapping[str, Any]]:
    for bounds in OTHER_KEYS:
        first, end = (bound.encode() for bound in bounds)
        while True:
            keys = {"key": b64encode(first).decode(), "range_end": b64encode(end).decode()}
            page = ask("/v3/kv/range", {**keys, "limit": page_size, "serializable": True})
            yield from page.get("kvs", ())
            if not page.get("more"):
                break
            first = b64decode(page["kvs"][-1]["key"]) + b"\0"
