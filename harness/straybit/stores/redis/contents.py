"""Read the user's keys in a database of Redis or Valkey."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import redis

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.buckets import Buckets, add_up
from straybit.stores.own_data.contents import (
    EXPIRING,
    MANY,
    MAX_FOUND_TEXTS,
    UNSHARDED,
    Contents,
    Edits,
    FoundText,
    Item,
    Parts,
    Sample,
    digest_of,
)
from straybit.stores.surveyor import OWN_PREFIX

MAX_STRING_BYTES = 65_536
MAX_ELEMENTS = 1_000
"""Of a longer value, only the length and the beginning count. A hash or a set has no beginning."""
PIPELINE_KEYS = 250
MAX_SUMMED_KEYS = 1_000_000
"""A scan may return a key twice, so straybit has to remember each."""
MAX_SEARCHED_KEYS = 20_000

_Command = tuple[object, ...]
_NO_TTL, _NO_KEY = -1, -2


class _Type(NamedTuple):
    """How to read a key. DUMP would not do, since its order differs from process to process."""

    length: str
    read: str
    arguments: _Command = ()
    unordered_by: int = 0
    """If the reply has no order, how many of its words belong together."""


_TYPES = {
    b"string": _Type("STRLEN", "GETRANGE", (0, MAX_STRING_BYTES - 1)),
    b"list": _Type("LLEN", "LRANGE", (0, MAX_ELEMENTS - 1)),
    b"zset": _Type("ZCARD", "ZRANGE", (0, MAX_ELEMENTS - 1, "WITHSCORES")),
    b"stream": _Type("XLEN", "XRANGE", ("-", "+", "COUNT", MAX_ELEMENTS)),
    b"hash": _Type("HLEN", "HGETALL", unordered_by=2),
    b"set": _Type("SCARD", "SMEMBERS", unordered_by=1),
}
_SEARCHES: dict[bytes, _Command] = {
    b"string": ("GETRANGE", 0, 100_000),
    b"list": ("LRANGE", 0, MAX_FOUND_TEXTS),
    b"zset": ("ZRANGE", 0, MAX_FOUND_TEXTS),
    b"stream": ("XREVRANGE", "+", "-", "COUNT", MAX_FOUND_TEXTS),
    b"hash": ("HSCAN", 0, "COUNT", MAX_FOUND_TEXTS),
    b"set": ("SSCAN", 0, "COUNT", MAX_FOUND_TEXTS),
}
_VARYING = re.compile(r"[\da-f]{8}-[\da-f-]{27}|[^\W_]*\d[^\W_]*")
_OF_A_MODULE = _Type("EXISTS", "EXISTS")
_CALLS = re.compile(r"(?m)^cmdstat_(\w+):calls=(\d+)")
# Scripts count with the commands that they call.
_DELETION = re.compile("del|unlink|migrate|swapdb")
_CONSUMPTION = re.compile(r"b?[lrsz]m?pop\w*|b?[ls]move|b?rpoplpush|getdel")
_JOB_READS = re.compile(r"xread\w*|zrangebyscore")
_QUEUE_TYPES = (b"list", b"zset", b"stream")
_SINGLE_REMOVAL = re.compile(
    r"[lsz]rem\w*|hdel|hgetdel|ltrim|rename\w*|\w*expire\w*|p?setex|getex|\w+store"
)


class DatabaseReader:
    """Leaves its connection in another database. Raises the library's errors."""

    def __init__(self, connection: redis.Connection) -> None:
        self._connection = connection
        self._is_abridged = False

    def _ask_all(self, commands: Sequence[_Command]) -> list[Any]:
        """Return the reply to each, or its error: a key may have changed its type meanwhile."""
        connection: Any = self._connection
        connection.send_packed_command(connection.pack_commands(commands))
        replies = []
        for _ in commands:
            try:
                replies.append(connection.read_response(disconnect_on_error=False))
            except redis.ResponseError as error:
                replies.append(error)
        for reply in replies:
            if isinstance(reply, Exception) and "WRONGTYPE" not in str(reply):
                raise reply
        return replies

    def _ask(self, *words: object) -> Any:  # noqa: ANN401 - each command has its own reply
        return self._ask_all([words])[0]

    def read(self, dataset: Dataset, sample: Sample) -> Parts:
        """Read the keys that the first scan has found, and in a small database also new ones."""
        info, part = self._select(dataset)
        found = list(itertools.islice(self._scan(), sample.max_items))
        is_sample = len(found) == sample.max_items
        chosen = sample.keys.setdefault(part, found)
        keys = list({*chosen, *(() if is_sample else found)})
        items: dict[bytes, Item] = {}
        for start in range(0, len(keys), PIPELINE_KEYS):
            items |= self._read_keys(keys[start : start + PIPELINE_KEYS])
        writer = _find_expiry(info, dataset.name)
        contents = Contents(
            items=items, is_sample=is_sample, other_writer=writer, is_abridged=self._is_abridged
        )
        return {part: contents}

    def summarize(self, dataset: Dataset, *, count: int, timeout_s: float) -> Buckets:
        """See `Summarizer`. A script could hash on the server, but may be forbidden."""
        self._select(dataset)
        return add_up(self._read_all(), count=count, timeout_s=timeout_s)

    def _read_all(self) -> Iterator[tuple[bytes, bytes]]:
        if self._ask("DBSIZE") > MAX_SUMMED_KEYS:
            raise OSError(f"it has over {MAX_SUMMED_KEYS:,} keys")
        seen: set[int] = set()
        keys = self._scan()
        while batch := list(itertools.islice(keys, PIPELINE_KEYS)):
            for key, item in self._read_keys(batch).items():
                if item != EXPIRING and hash(key) not in seen:
                    seen.add(hash(key))
                    yield key, repr(item.digest).encode()

    def count_edits(self) -> Edits:
        """See `EditCounter`. The server counts calls, for all databases together."""
        calls = self._count_calls()

        def count(commands: re.Pattern[str]) -> int:
            return sum(calls[name] for name in filter(commands.fullmatch, calls))

        return Edits(
            removed=count(_DELETION) * MANY + count(_SINGLE_REMOVAL),
            updated=calls.total() * MANY,  # straybit's own SET looks like any other
            consumed=count(_CONSUMPTION),
            wipes=calls["flushall"] + calls["flushdb"],
        )

    def _count_calls(self) -> Counter[str]:
        statistics = str(self._ask("INFO", "commandstats"), errors="replace")
        return Counter({name: int(count) for name, count in _CALLS.findall(statistics)})

    def has_jobs(self) -> bool:
        """Return whether a client waits for jobs or has taken any, or a key may have some."""
        if re.search(rb"(?m)^blocked_clients:[1-9]", self._ask("INFO", "clients")):
            return True
        commands = self._count_calls()
        if any(_CONSUMPTION.fullmatch(name) or _JOB_READS.fullmatch(name) for name in commands):
            return True
        types = set()
        for keys in self._scan_databases():
            types.update(self._ask_all([("TYPE", key) for key in keys]))
        return not types.isdisjoint(_QUEUE_TYPES)

    def remove_all(self) -> None:
        """Remove the user's keys from all databases."""
        for keys in self._scan_databases():
            self._ask("UNLINK", *keys)

    def _scan_databases(self) -> Iterator[list[bytes]]:
        """Yield batches of keys, each while its database is selected."""
        for number in re.findall(rb"(?m)^db(\d+):", self._ask("INFO", "keyspace")):
            self._ask("SELECT", number)
            keys = self._scan()
            while batch := list(itertools.islice(keys, PIPELINE_KEYS)):
                yield batch
        self._ask("SELECT", 0)

    def _select(self, dataset: Dataset) -> tuple[dict[str, str], str]:
        """Return the server's INFO, and the name of its part."""
        with suppress(redis.ResponseError):  # from 7.2, reads need not count for eviction
            self._ask("CLIENT", "NO-TOUCH", "ON")
        info = dict(re.findall(r"(?m)^(\w+):(.*)\r", str(self._ask("INFO"), errors="replace")))
        part = UNSHARDED
        if info.get("cluster_enabled") == "1":
            self._ask("READONLY")
            part = _slots_of_shard(self._ask("CLUSTER", "NODES").decode())
        self._ask("SELECT", dataset.name.removeprefix("db"))
        return info, part

    def find_texts(self, dataset: Dataset, marker: str) -> Iterator[FoundText]:
        """See `TextFinder`. Keys that differ only in numbers and ids are one place."""
        self._select(dataset)
        keys = list(itertools.islice(self._scan(), MAX_SEARCHED_KEYS))
        for start in range(0, len(keys), PIPELINE_KEYS):
            batch = keys[start : start + PIPELINE_KEYS]
            types = self._ask_all([("TYPE", key) for key in batch])
            values = self._ask_all(list(map(_search_of, batch, types)))
            for key, value in zip(batch, values, strict=True):
                name = _VARYING.sub("*", key.decode(errors="replace"))
                for text in re.findall(rf"{marker}\w*", repr((key, value))):
                    yield FoundText(f"the key {name}", text)

    def _scan(self) -> Iterator[bytes]:
        cursor = None
        while cursor != b"0":
            cursor, keys = self._ask("SCAN", cursor or 0, "COUNT", 1000)
            yield from (key for key in keys if not key.startswith(OWN_PREFIX.encode()))

    def _read_keys(self, keys: Sequence[bytes]) -> dict[bytes, Item]:
        ttls = dict(zip(keys, self._ask_all([("PTTL", key) for key in keys]), strict=True))
        items = {key: EXPIRING for key in keys if ttls[key] not in (_NO_TTL, _NO_KEY)}
        lasting = [key for key in keys if ttls[key] == _NO_TTL]
        names = self._ask_all([("TYPE", key) for key in lasting])
        types = {
            key: _TYPES.get(name, _OF_A_MODULE) for key, name in zip(lasting, names, strict=True)
        }
        lengths = self._ask_all([(types[key].length, key) for key in lasting])
        reads = [
            _read_of(key, types[key], size) for key, size in zip(lasting, lengths, strict=True)
        ]
        for key, length, value in zip(lasting, lengths, self._ask_all(reads), strict=True):
            limit = MAX_STRING_BYTES if types[key].read == "GETRANGE" else MAX_ELEMENTS
            self._is_abridged |= isinstance(length, int) and length > limit
            items[key] = Item(digest_of(repr((length, _canonical(value, types[key]))).encode()))
        return items


def _search_of(key: bytes, type_name: bytes) -> _Command:
    command, *arguments = _SEARCHES.get(type_name, ("EXISTS",))
    return command, key, *arguments


def _read_of(key: bytes, type_: _Type, length: object) -> _Command:
    if type_.unordered_by and not (isinstance(length, int) and length <= MAX_ELEMENTS):
        return "EXISTS", key
    return type_.read, key, *type_.arguments


def _canonical(reply: object, type_: _Type) -> object:
    if not isinstance(reply, list):
        return reply
    if step := type_.unordered_by:
        return sorted(reply[index : index + step] for index in range(0, len(reply), step))
    if "WITHSCORES" in type_.arguments:  # versions differ in the digits that they print
        return reply[::2], list(map(float, reply[1::2]))
    return reply


def _slots_of_shard(nodes: str) -> str:
    """Name a shard by its slots, which a failover does not change."""
    rows = {columns[0]: columns for columns in map(str.split, nodes.splitlines())}
    own = next(columns for columns in rows.values() if "myself" in columns[2])
    return " ".join(rows.get(own[3], own)[8:])


def _find_expiry(info: Mapping[str, str], database: str) -> str:
    if info.get("maxmemory", "0") != "0" and info["maxmemory_policy"].startswith("allkeys"):
        return "its eviction"
    has_expiring_fields = re.search("(subexpiry|volatile_items)=[1-9]", info.get(database, ""))
    return "the expiry of a field" if has_expiring_fields else ""
