"""The rows in a key of Redis. This module does no I/O.

A record is the MessagePack of a key, its type, and the reply to the command that reads it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache

import msgpack

from straybit.engine.state.readers.cells import cells_of, shorten, text_of
from straybit.engine.state.rows import StoredRow

MAX_REMEMBERED_KEYS = 1_024

_LONG_NUMBER = re.compile(rb"(?<=:)\d{3,}(?=:|$)")
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_TOKEN = re.compile(r"(?<![\w-])(?=[\w-]*[A-Z]{2})(?=[\w-]*[a-z])[\w-]{20,}")
"""An id in Base64, which may have separators in it, and no digit."""
_WORD = re.compile(r"[^\s:/?&=,;|.#@_-]+")
_ID = re.compile(r"(?!v\d\d?$).*\d|[a-f]{8,}$")
_ADJACENT_IDS = re.compile(r"\*(?:[-_.]\*)+")


def table_of(key: bytes) -> str:
    """Return the table of a key, such as `order:*` for `order:7`."""
    return _without_ids(_LONG_NUMBER.sub(b"000", key))  # so that most keys are in the cache


@lru_cache(maxsize=MAX_REMEMBERED_KEYS)
def _without_ids(key: bytes) -> str:
    name = _TOKEN.sub("*", _UUID.sub("*", text_of(key)))
    name = _WORD.sub(lambda word: "*" if _ID.match(word[0]) else word[0], name)
    return shorten(_ADJACENT_IDS.sub("*", name))


def key_in(record: bytes) -> bytes:
    """Return the key of a record."""
    return bytes(msgpack.unpackb(record, raw=True)[0])


def rows_of_key(database: int, record: bytes) -> Iterator[StoredRow]:
    """Yield one row for a string or a hash, and one for each entry of any other collection."""
    key, kind, value = msgpack.unpackb(record, raw=True)
    table = table_of(key)
    name = shorten(f"{database}/{text_of(key)}" if database else text_of(key))
    match kind:
        case b"hash":
            yield StoredRow(table, name, cells_of(_pairs(value)))
        case b"list" | b"set":
            owner = {} if name == table else {"in": name}
            for entry in value:
                yield StoredRow(table, "", cells_of({**owner, "value": entry}))
        case b"zset":
            for member, score in _pairs(value).items():
                cells = cells_of({"member": member, "score": _number(score)})
                yield StoredRow(table, f"{name}|{shorten(member)}", cells)
        case b"stream":
            for entry_id, fields in value:
                yield StoredRow(table, f"{name}|{text_of(entry_id)}", cells_of(_pairs(fields)))
        case _:
            yield StoredRow(table, name, cells_of({"value": value}))


def _pairs(words: Sequence[bytes]) -> dict[str, bytes]:
    return dict(zip(map(text_of, words[::2]), words[1::2], strict=True))


def _number(score: bytes) -> float:
    number = float(score)
    return int(number) if number.is_integer() else number
