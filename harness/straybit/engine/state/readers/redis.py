"""The keys of Redis or Valkey.

Theory of operation.
The server reports the name of each key that changes, as it does for clients with a cache
(CLIENT TRACKING with BCAST, since Redis 6), so only those keys are read again.
That changes no setting of the server. Where it is refused, all keys are read each time.
A record is a key with its value, and a chunk has the keys with the same hash.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any
from zlib import crc32

import msgpack
from redis import Connection, RedisError, ResponseError

from straybit.engine.state.readers.access import REPLY_TIMEOUT_S, ServerReader, StoreAccess
from straybit.engine.state.readers.logins import StoreLogin, server_logins
from straybit.engine.state.readers.mirror import TableChunk, TableScan, chunk_of, join_records
from straybit.engine.state.readers.redis_rows import key_in, rows_of_key, table_of

CHUNKS = 1024
KEYS_PER_CALL = 1_000
MAX_TRACKED_KEYS = 50_000
"""If more keys have changed, all are read."""
MAX_ROUNDS = 3
"""How often keys are read again because others changed meanwhile, perhaps in one transaction."""

# A script reads types and values at one moment, and saves parsing each element of a reply.
_READ_KEYS = """
local commands = {
    string = {'GET'}, hash = {'HGETALL'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'},
    zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'},
    ['ReJSON-RL'] = {'JSON.GET'}}
redis.call('SELECT', ARGV[1])
local records = {}
for index, key in ipairs(cmsgpack.unpack(ARGV[2])) do
    local kind = redis.call('TYPE', key).ok
    local command = commands[kind] or {'DUMP'}
    local value = redis.call(command[1], key, unpack(command, 2))
    records[index] = value and cmsgpack.pack({key, kind, value}) or ''
end
return cmsgpack.pack(records)
"""
_SCAN = f"""
redis.call('SELECT', ARGV[1])
return cmsgpack.pack(redis.call('SCAN', ARGV[2], 'COUNT', {KEYS_PER_CALL}))
"""

_Records = dict[bytes, bytes]
"""Records by key. That of a missing key is empty."""


class RedisReader(ServerReader):
    """Reads all databases of the application's own server, or those in use of a shared one."""

    errors = (RedisError, OSError)
    login_variables = "REDIS_PASSWORD"

    def __init__(self, access: StoreAccess) -> None:
        self._databases = _databases_in_use(access)
        self._client: Any = None
        self._listener: Any = None
        self._is_tracking = False
        self._swaps: list[bytes] = []
        super().__init__(access)

    def find_logins(self) -> Iterable[StoreLogin]:
        """See ServerReader."""
        yield from server_logins("redis", self.access.settings)
        yield from _logins_in_traffic(self.access)
        for login in self.access.logins:
            yield StoreLogin(login.user, login.password)
        yield StoreLogin()

    def scan(self) -> Iterator[TableScan]:
        """See ServerReader."""
        updates = None
        if self._client is None:
            self._connect()
        elif self._is_tracking:
            updates = self._read_changed_keys()
        if updates is None:
            self._survey()
        for database in sorted(self._databases):
            name = f"database {database}"
            decode = partial(rows_of_key, database)
            if updates is None:
                yield TableScan(name, self._all_chunks(database), decode)
            else:
                yield TableScan(name, self._patched_chunks(name, updates.get(database, {})), decode)

    def disconnect(self) -> None:
        """See ServerReader."""
        for connection in filter(None, (self._client, self._listener)):
            connection.disconnect()
        self._client = self._listener = None
        self._is_tracking = False

    def _connect(self) -> None:
        with self.access.reach() as (host, port):
            self._client = self._open(host, port)
            self._listener = self._open(host, port)
        with suppress(ResponseError):
            listener_id = _call(self._listener, "CLIENT", "ID")
            _call(self._listener, "SUBSCRIBE", "__redis__:invalidate")
            _call(self._client, "CLIENT", "TRACKING", "ON", "REDIRECT", listener_id, "BCAST")
            self._is_tracking = True

    def _open(self, host: str, port: int) -> Connection:
        connection = Connection(  # type: ignore[no-untyped-call]
            host,
            port,
            username=self.login.user or None,
            password=self.login.password or None,
            socket_timeout=REPLY_TIMEOUT_S,
            protocol=2,
        )
        connection.connect()  # type: ignore[no-untyped-call]
        return connection

    def _survey(self) -> bool:
        """Find new databases. Return whether any were swapped, which tracking does not report."""
        if not self.access.is_shared:
            keyspace = _call(self._client, "INFO", "keyspace")
            self._databases.update(map(int, re.findall(rb"\ndb(\d+):", keyspace)))
        previous = self._swaps
        with suppress(ResponseError):  # INFO and SWAPDB are usually forbidden together
            statistics = _call(self._client, "INFO", "commandstats")
            self._swaps = re.findall(rb"cmdstat_swapdb:calls=\d+", statistics)
        return self._swaps != previous

    def _read_changed_keys(self) -> dict[int, _Records] | None:
        """Return the records that may have changed, by database; None if any may have."""
        updates: dict[int, _Records] = defaultdict(dict)
        for round_number in range(MAX_ROUNDS):
            keys = self._changed_keys()
            if round_number and keys == set():
                break
            if keys is None or self._survey():
                return None
            for database in self._databases:  # a report does not name the database
                updates[database] |= self._read_keys(database, keys)
        return updates

    def _changed_keys(self) -> set[bytes] | None:
        """Return the keys reported so far; None after a flush, or if they are too many."""
        keys: set[bytes] | None = set()
        reply = _call(self._listener, "PING")
        while reply[0] == b"message":
            if keys is None or not isinstance(reply[2], list) or len(keys) > MAX_TRACKED_KEYS:
                keys = None
            else:
                keys.update(reply[2])
            reply = self._listener.read_response()
        return keys

    def _read_keys(self, database: int, keys: Collection[bytes]) -> _Records:
        wanted = [key for key in keys if not self.access.is_excluded(table_of(key))]
        records: _Records = {}
        for start in range(0, len(wanted), KEYS_PER_CALL):
            batch = wanted[start : start + KEYS_PER_CALL]
            reply = self._evaluate(_READ_KEYS, database, msgpack.packb(batch, use_bin_type=False))
            records.update(zip(batch, reply, strict=True))
        return records

    def _all_keys(self, database: int) -> Iterator[bytes]:
        cursor = None
        while cursor != b"0":
            cursor, keys = self._evaluate(_SCAN, database, cursor or b"0")
            yield from keys

    def _evaluate(self, script: str, database: int, argument: bytes) -> list[Any]:
        reply = _call(self._client, "EVAL", script, 0, database, argument)
        return list(msgpack.unpackb(reply, raw=True))

    def _all_chunks(self, database: int) -> Iterator[TableChunk]:
        keys_by_chunk = _by_chunk(self._all_keys(database))
        while keys_by_chunk:
            batch: list[bytes] = []
            while keys_by_chunk and len(batch) < KEYS_PER_CALL:
                batch += keys_by_chunk.popitem()[1]
            records = self._read_keys(database, batch)
            for number, keys in _by_chunk(records).items():
                yield _chunk(number, (records[key] for key in keys))

    def _patched_chunks(self, name: str, updates: Mapping[bytes, bytes]) -> Iterator[TableChunk]:
        changed = _by_chunk(updates)
        for number, fingerprint in self.mirror.fingerprints(name).items():
            if number not in changed:
                yield TableChunk(number, fingerprint)
        for number, keys in changed.items():
            old = self.mirror.records(name, number)
            kept = [record for record in old if key_in(record) not in updates]
            yield _chunk(number, kept + [updates[key] for key in keys])


def _call(connection: Any, *words: object) -> Any:  # noqa: ANN401 - the driver has no types here
    connection.send_command(*words)
    return connection.read_response()


def _by_chunk(keys: Iterable[bytes]) -> dict[int, list[bytes]]:
    chunks = defaultdict(list)
    for key in keys:
        chunks[crc32(key) % CHUNKS].append(key)
    return chunks


def _chunk(number: int, records: Iterable[bytes]) -> TableChunk:
    return chunk_of(number, join_records(sorted(filter(None, records))))


def _logins_in_traffic(access: StoreAccess) -> Iterator[StoreLogin]:
    for words in _arguments(access, "AUTH"):
        if words:
            yield StoreLogin(words[0] if len(words) > 1 else "", words[-1])
    for words in _arguments(access, "HELLO"):
        for option, user, password in zip(words, words[1:], words[2:], strict=False):
            if option.upper() == "AUTH":
                yield StoreLogin(user, password)


def _databases_in_use(access: StoreAccess) -> set[int]:
    """Return the numbers of the databases that the application selects, or has in its settings."""
    numbers = [login.database or "0" for login in access.logins]
    for words in _arguments(access, "SELECT"):
        numbers += words
    return {int(number) for number in numbers if number.isdecimal()} or {0}


def _arguments(access: StoreAccess, command: str) -> Iterator[list[str]]:
    """Yield the arguments of each request with this command."""
    for request in access.requests:
        if request.identity.partition(" ")[0].upper() == command:
            # The count comes first, and then the length and the text of each word.
            yield request.data.decode(errors="replace").split("\r\n")[4::2]
