"""Read a user's index in Elasticsearch or OpenSearch.

A search shows a copy as of its last refresh.
So it only chooses the documents, and a get reads them.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import quote

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import ServerError
from straybit.stores.own_data.contents import (
    Contents,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    digest_of,
)

MAX_DOCUMENTS = 1000
PAGE_DOCUMENTS = 100

_Ask = Callable[..., Mapping[str, Any]]


def read_index(ask: _Ask, dataset: Dataset, sample: Sample, *, node_id: str) -> Parts:
    """Read each shard that works on this node."""
    index = quote(dataset.name, safe="")
    state = ask("GET", f"_cluster/state/routing_table/{index}?expand_wildcards=all")
    if (routing := state["routing_table"]["indices"].get(dataset.name)) is None:
        raise MissingDatasetError
    shards = routing["shards"]
    count = max(1, min(sample.max_items, MAX_DOCUMENTS) // len(shards))
    parts = {}
    for shard, copies in shards.items():
        nodes = [copy["node"] for copy in copies if copy["state"] in ("STARTED", "RELOCATING")]
        if not nodes:
            raise ServerError(f"no replica of its shard {shard} works")
        if node_id not in nodes:
            continue
        if shard not in sample.keys:
            sample.keys.setdefault(shard, _choose(ask, f"{index}/_search", shard, count))
        addresses = sample.keys[shard]
        documents = sorted(_read_documents(ask, index, addresses), key=_sequence_number)
        is_sample = len(addresses) == count
        parts[shard] = Contents(items=dict(documents), is_sample=is_sample, is_ordered=True)
    return parts


def _sequence_number(document: tuple[str, Item]) -> int:
    version = document[1].version
    assert isinstance(version, tuple)
    return int(version[0])


def _choose(ask: _Ask, path: str, shard: str, count: int) -> list[dict[str, str]]:
    query = {"size": count, "_source": False, "sort": ["_doc"], "track_total_hits": False}
    addresses = []
    for hit in ask("POST", f"{path}?preference=_shards:{shard}", query)["hits"]["hits"]:
        routing = {"routing": hit["_routing"]} if "_routing" in hit else {}
        addresses.append({"_id": hit["_id"], **routing})
    return addresses


def _read_documents(
    ask: _Ask, index: str, addresses: Sequence[Mapping[str, str]]
) -> Iterator[tuple[str, Item]]:
    for start in range(0, len(addresses), PAGE_DOCUMENTS):
        page = {"docs": addresses[start : start + PAGE_DOCUMENTS]}
        for document in ask("POST", f"{index}/_mget?preference=_only_local", page)["docs"]:
            if error := document.get("error"):
                if error["type"] == "index_closed_exception":
                    raise OSError("a client has closed it")
                raise ServerError(error["type"])  # its reason may quote the document
            if document["found"]:
                source = json.dumps(document.get("_source"), sort_keys=True).encode()
                version = document["_seq_no"], document["_primary_term"]
                yield document["_id"], Item(digest_of(source), version)
