"""Read a user's collection in MongoDB."""

from __future__ import annotations

from typing import Any

import bson
from bson.codec_options import CodecOptions, DatetimeConversion
from bson.raw_bson import RawBSONDocument
from pymongo import MongoClient
from pymongo.read_concern import ReadConcern

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import (
    MAX_SAMPLE_BYTES,
    UNSHARDED,
    Contents,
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
            items[bson.encode({"_id": document.get("_id")})] = Item(digest_of(bytes(document.raw)))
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
        other_writer="its TTL or its cap" if expires or options.get("capped") else "",
        expires=expires,
    )
    return {UNSHARDED: contents}
