"""Read a user's collection in MongoDB."""

from __future__ import annotations

from typing import Any

import bson
from bson.codec_options import CodecOptions, DatetimeConversion
from bson.raw_bson import RawBSONDocument
from pymongo import MongoClient
from pymongo.read_concern import ReadConcern

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.buckets import Buckets, add_up
from straybit.stores.own_data.contents import (
    MANY,
    MAX_SAMPLE_BYTES,
    UNSHARDED,
    Contents,
    Edits,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    digest_of,
)

_RAW = CodecOptions(
    RawBSONDocument,
    unicode_decode_error_handler="replace",
    datetime_conversion=DatetimeConversion.DATETIME_MS,
)
_TTL = "expireAfterSeconds"


def read_collection(client: MongoClient[Any], dataset: Dataset, sample: Sample) -> Parts:
    """Read the first documents by `_id`."""
    database, name = dataset.path
    listed = list(client[database].list_collections(filter={"name": name}))
    if not listed:
        raise MissingDatasetError
    options = listed[0]["options"]
    collection = client[database].get_collection(name, read_concern=ReadConcern("local"))
    expires = any(_TTL in one for one in (options, *collection.list_indexes()))

    items = {}
    read_bytes = 0
    raw = collection.with_options(codec_options=_RAW)
    with raw.find(sort=[("_id", 1)], limit=sample.max_items) as documents:
        for document in documents:
            items[_key_of(document)] = Item(digest_of(bytes(document.raw)))
            read_bytes += len(document.raw)
            if read_bytes > MAX_SAMPLE_BYTES:
                break
    size = len(items)
    if is_sample := size == sample.max_items or read_bytes > MAX_SAMPLE_BYTES:
        size = collection.count_documents({}, limit=sample.max_count)
    contents = Contents(
        items=items,
        is_sample=is_sample,
        size=size if size < sample.max_count else None,
        min_size=size,
        identity=listed[0].get("info", {}).get("uuid"),
        other_writer="its TTL or its cap" if expires or options.get("capped") else "",
        expires=expires,
    )
    return {UNSHARDED: contents}


def summarize_collection(
    client: MongoClient[Any], dataset: Dataset, *, count: int, timeout_s: float
) -> Buckets:
    """See `Summarizer`. The server's own hashes would ignore the fractions of numbers."""
    database, name = dataset.path
    raw = client[database].get_collection(name, _RAW, read_concern=ReadConcern("local"))
    with raw.find(sort=[("_id", 1)]) as documents:
        pairs = ((_key_of(document), bytes(document.raw)) for document in documents)
        return add_up(pairs, count=count, timeout_s=timeout_s)


def count_edits(client: MongoClient[Any], dataset: Dataset) -> Edits:
    """See `EditCounter`. The server counts requests, and most commands not by collection."""
    usage = client.admin.command("top")["totals"].get(".".join(dataset.path), {})
    commands = client.admin.command("serverStatus")["metrics"]["commands"]

    def count_calls(*names: str) -> int:
        return sum(commands[name]["total"] for name in names if name in commands)

    def count_requests(kind: str) -> int:
        return int(usage.get(kind, {}).get("count", 0))

    is_written = count_requests("writeLock") > 0
    taken = count_calls("findAndModify") * is_written
    in_bulk = count_calls("bulkWrite", "applyOps") * is_written
    return Edits(
        removed=(count_requests("remove") + in_bulk) * MANY,
        updated=count_requests("update") * MANY,
        consumed=taken,
        drops=count_calls("drop", "dropDatabase", "renameCollection"),
    )


def _key_of(document: RawBSONDocument) -> bytes:
    return bson.encode({"_id": document.get("_id")})
