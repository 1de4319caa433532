"""Pure functions that merge the object records of several nodes and cut them into pages.

Each node answers with a `Batch`:
its records after a certain key, in order, including delete markers.
If a batch was cut, keys after its last key may be missing.
So a merged list is only complete up to the smallest of these last keys, its horizon.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby

import msgspec

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.request import parse_number

MAX_KEYS = 1000


class Summary(msgspec.Struct, frozen=True):
    """The data of one object in a list."""

    key: str
    stamp: str
    deleted: bool
    size: int
    etag: str


class Batch(msgspec.Struct, frozen=True):
    """One node's records after a certain key, in order; `more` means that the batch was cut.

    `partial` means that the node has records that it cannot read.
    """

    items: tuple[Summary, ...]
    more: bool
    partial: bool = False


class ListQuery(msgspec.Struct, frozen=True):
    """A request for the keys after `after`.

    Keys under `listed`, a common prefix from the previous page, are skipped.
    """

    prefix: str = ""
    delimiter: str = ""
    max_keys: int = MAX_KEYS
    after: str = ""
    listed: str = ""


class Page(msgspec.Struct, frozen=True):
    """One page of a listing.

    `next_token` is empty on the last page, as is `next_marker` for clients without tokens.
    """

    contents: tuple[Summary, ...]
    prefixes: tuple[str, ...]
    next_token: str
    next_marker: str = ""


def parse_list(query: Mapping[str, str], marker: str = "") -> ListQuery:
    """Parse the query of ListObjectsV2 or of the older ListObjects.

    The older one continues after the key or prefix in `marker`.
    Raises S3Error InvalidArgument.
    """
    prefix, delimiter = query.get("prefix", ""), query.get("delimiter", "")
    after, listed = query.get(marker or "start-after", ""), ""
    if not marker and query.get("continuation-token"):
        after, listed = _read_token(query["continuation-token"])
    elif marker and delimiter and after.endswith(delimiter) and len(after) > len(prefix):
        after, listed = (
            after + "\U0010ffff",
            after,
        )  # continue behind the keys with this common prefix
    if query.get("encoding-type", "url") != "url":
        raise S3Error("InvalidArgument", "Invalid Encoding Method specified in Request")
    return ListQuery(prefix, delimiter, parse_limit(query, "max-keys"), after, listed)


def parse_limit(query: Mapping[str, str], name: str) -> int:
    """Return the maximum length of a list, which is the parameter `name`.

    Raises S3Error InvalidArgument.
    """
    return min(parse_number(name, query.get(name) or str(MAX_KEYS), 2**31 - 1), MAX_KEYS)


def merge(batches: Sequence[Batch]) -> list[Summary]:
    """Return the newest version of each key in any batch, in order, up to the horizon.

    Delete markers are included.
    """
    horizon = min(
        (batch.items[-1].key for batch in batches if batch.more and batch.items), default=None
    )
    items = [
        item for batch in batches for item in batch.items if horizon is None or item.key <= horizon
    ]
    items.sort(key=lambda item: item.key)
    return [
        max(versions, key=lambda item: item.stamp)
        for _, versions in groupby(items, key=lambda item: item.key)
    ]


def cut(items: Iterable[Summary], query: ListQuery, *, more: bool) -> Page:
    """Return one page of `items`, which must be in order and begin after `query.after`.

    A common prefix counts as one key; `more` means that there may be more items after the last one.
    The token contains the last key that was processed and the last common prefix in the list.
    """
    contents: list[Summary] = []
    prefixes: list[str] = []
    last, listed = query.after, query.listed
    for item in items:
        common = _common_prefix(item.key, query)
        if not item.deleted and not (common and common == listed):
            if len(contents) + len(prefixes) >= query.max_keys:
                more = True
                break
            if common:
                prefixes.append(common)
                listed = common
            else:
                contents.append(item)
        last = item.key
    if not more or not query.max_keys:
        return Page(tuple(contents), tuple(prefixes), "")
    marker = listed if listed and last.startswith(listed) else last
    return Page(tuple(contents), tuple(prefixes), _make_token(last, listed), marker)


def _common_prefix(key: str, query: ListQuery) -> str:
    """Return the common prefix of `key`, or "" if the key itself is listed."""
    at = key.find(query.delimiter, len(query.prefix))
    return key[: at + len(query.delimiter)] if query.delimiter and at >= 0 else ""


_TOKEN = msgspec.json.Decoder(tuple[str, str])


def _make_token(after: str, listed: str) -> str:
    return base64.urlsafe_b64encode(msgspec.json.encode((after, listed))).decode()


def _read_token(token: str) -> tuple[str, str]:
    try:
        return _TOKEN.decode(base64.b64decode(token, altchars=b"-_", validate=True))
    except (ValueError, msgspec.DecodeError):
        raise S3Error("InvalidArgument", "The continuation token provided is incorrect") from None
