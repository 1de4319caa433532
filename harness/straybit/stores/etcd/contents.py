"""Read the user's keys in etcd."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from straybit.stores.etcd.survey import OTHER_KEYS
from straybit.stores.own_data.buckets import Buckets, add_up
from straybit.stores.own_data.contents import (
    EXPIRING,
    MAX_SAMPLE_BYTES,
    UNSHARDED,
    Contents,
    Item,
    Parts,
    Sample,
    digest_of,
    order_by_version,
)

PAGE_KEYS = 200

_Ask = Callable[[str, object], Any]


def read_keys(ask: _Ask, sample: Sample) -> Parts:
    """Read the first keys. One with a lease may expire."""
    items: dict[str, Item] = {}
    read_bytes = 0
    is_sample = False
    for pair in _pairs(ask, min(PAGE_KEYS, sample.max_items)):
        if is_sample := len(items) >= sample.max_items or read_bytes > MAX_SAMPLE_BYTES:
            break
        value = pair.get("value", "").encode()
        read_bytes += len(value)
        item = Item(digest_of(value), pair.get("mod_revision"))
        items[pair["key"]] = EXPIRING if int(pair.get("lease", 0)) else item
    contents = Contents(items=order_by_version(items), is_sample=is_sample, is_ordered=True)
    return {UNSHARDED: contents}


def summarize_keys(ask: _Ask, *, count: int, timeout_s: float) -> Buckets:
    """See `Summarizer`."""
    lasting = (pair for pair in _pairs(ask, PAGE_KEYS) if not int(pair.get("lease", 0)))
    pairs = ((pair["key"].encode(), pair.get("value", "").encode()) for pair in lasting)
    return add_up(pairs, count=count, timeout_s=timeout_s)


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
