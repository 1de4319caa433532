"""The names of the parts of stream entries, for the wire `resp`.

An entry is an id, followed by pairs of a field's name and its value.
Source: https://redis.io/docs/latest/develop/data-types/streams/
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from straybit_faults.about import WholeMessage
from straybit_faults.wire import Field

ENTRY_ID = "entry_id"
FIELD_NAME = "field_name"
"""Not `id` and `name`, because applications give their own fields these names."""

_READERS = frozenset({"XREAD", "XREADGROUP"})
_WITH_IDS = _READERS | {"XADD", "XRANGE", "XREVRANGE", "XCLAIM", "XAUTOCLAIM"}
_ID = re.compile(rb"\d{1,20}-\d{1,20}")
_PAIRS = re.compile(rb"\r\n\*(\d{1,9})\r\n\$")
"""Matches what stands between an id and the first name of its entry."""

_OPTIONS = {
    **dict.fromkeys((b"NOMKSTREAM", b"KEEPREF", b"DELREF", b"ACKED"), 0),
    **dict.fromkeys((b"MAXLEN", b"MINID", b"LIMIT", b"IDMPAUTO"), 1),
    b"IDMP": 2,
}
"""The options of XADD, and how many arguments each has."""


def name_arguments(texts: Sequence[bytes]) -> dict[int, str]:
    """Return the names of the entry's parts among the arguments of XADD, by their positions."""
    index = 1  # after the key
    while index < len(texts) and texts[index].upper() in _OPTIONS:
        count = _OPTIONS[texts[index].upper()]
        index += 1
        if count and index < len(texts) and texts[index] in (b"=", b"~"):
            index += 1
        index += count
    names = _name_pairs(texts, index + 1, len(texts))
    if index < len(texts) and texts[index] != b"*":
        names[index] = ENTRY_ID
    return names


def name_items(
    message: WholeMessage, fields: Sequence[Field], texts: Sequence[bytes]
) -> dict[int, str]:
    """Return the names of the items in a reply that belong to a stream, by their positions."""
    command = message.identity.partition(" ")[0]
    names: dict[int, str] = {}
    if command not in _WITH_IDS and command != "EXEC":
        return names
    for index, (field, text) in enumerate(zip(fields, texts, strict=True)):
        if index in names:
            continue
        if _ID.fullmatch(text):
            pairs = _PAIRS.match(message.data, field.at + len(text))
            if pairs is not None:
                names |= _name_pairs(texts, index + 1, index + 1 + int(pairs[1]))
            if pairs is not None or command in _WITH_IDS:
                names[index] = ENTRY_ID
        elif command in _READERS and text and message.data.startswith(b"\n", field.at - 1):
            names[index] = "key"
    return names


def _name_pairs(texts: Sequence[bytes], start: int, stop: int) -> dict[int, str]:
    names = {}
    for index in range(start, min(stop, len(texts))):
        if (index - start) % 2 == 0:
            names[index] = FIELD_NAME
        else:
            names[index] = texts[index - 1].decode(errors="backslashreplace") or "value"
    return names
