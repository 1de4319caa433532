"""The documents of MongoDB.

Theory of operation.
A single server has no change streams, and cannot hash documents without locking out writers.
So collections are transferred as raw batches, and each batch is a chunk.
A large collection is skipped while the server's counters of writes stay the same.
Collections are read one after the other, not in one snapshot.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import bson
from bson.codec_options import CodecOptions, DatetimeConversion
from pymongo import MongoClient
from pymongo.errors import OperationFailure, PyMongoError

from straybit.engine.state.readers.access import REPLY_TIMEOUT_S, ServerReader, StoreAccess
from straybit.engine.state.readers.cells import cells_of, key_of
from straybit.engine.state.readers.logins import StoreLogin, server_logins
from straybit.engine.state.readers.mirror import TableScan, chunk_of
from straybit.engine.state.rows import StoredRow

CHUNK_DOCUMENTS = 2_000
CONNECT_TIMEOUT_MS = 5_000

_OWN_DATABASES = {"admin", "config", "local"}
_DECODING: CodecOptions[dict[str, Any]] = CodecOptions(
    unicode_decode_error_handler="backslashreplace",
    datetime_conversion=DatetimeConversion.DATETIME_AUTO,
)

_Client = MongoClient[dict[str, Any]]


class MongodbReader(ServerReader):
    """Reads all databases of the application's own server, or those in use of a shared one."""

    errors = (PyMongoError, OSError)
    login_variables = "MONGO_INITDB_ROOT_USERNAME and MONGO_INITDB_ROOT_PASSWORD"

    def __init__(self, access: StoreAccess) -> None:
        seen = set(_databases_in_traffic(access))
        named = {login.database for login in access.logins if login.database}
        self._databases = (seen | named) - _OWN_DATABASES
        self._client: _Client | None = None
        self._versions: dict[str, object] = {}
        super().__init__(access)

    def find_logins(self) -> Iterator[StoreLogin]:
        """See ServerReader."""
        yield from server_logins("mongodb", self.access.settings, default_user="root")
        yield from (login for login in self.access.logins if login.user)
        yield StoreLogin()

    def scan(self) -> Iterator[TableScan]:
        """See ServerReader."""
        client = self._client or self._connect()
        databases = set(self._databases)
        if not self.access.is_shared:
            databases |= set(client.list_database_names()) - _OWN_DATABASES
        elif not databases:
            raise self.no_database()

        previous, self._versions = self._versions, {}
        counters = None
        for database in sorted(databases):
            for entry in client[database].list_collections():
                name = f"{database}.{entry['name']}"
                table = entry["name"] if self._databases == {database} else name
                is_derived = entry["type"] == "view" or entry["name"].startswith("system.")
                if is_derived or self.access.is_excluded(table):
                    continue
                if len(self.mirror.fingerprints(name)) > 1 and entry["type"] == "collection":
                    counters = _write_counters(client) if counters is None else counters
                    if name in counters:
                        self._versions[name] = (entry["info"].get("uuid"), counters[name])
                if name in previous and previous[name] == self._versions.get(name):
                    yield self.mirror.unchanged(name)
                    continue
                collection = client[database][entry["name"]]
                batches: Any = collection.find_raw_batches(batch_size=CHUNK_DOCUMENTS)
                chunks = (chunk_of(number, batch) for number, batch in enumerate(batches))
                yield TableScan(name, chunks, partial(_decode, table), _split)

    def explain(self, error: Exception) -> str:
        """See ServerReader."""
        return str(error).partition(", full error")[0]

    def disconnect(self) -> None:
        """See ServerReader."""
        if self._client is not None:
            self._client.close()
        self._client = None
        self._versions = {}

    def _connect(self) -> _Client:
        with self.access.reach() as (host, port):
            self._client = MongoClient(
                f"[{host}]" if ":" in host else host,
                port,
                username=self.login.user or None,
                password=self.login.password or None,
                authSource=self.login.source or self.login.database or "admin",
                directConnection=True,
                retryReads=False,
                serverMonitoringMode="poll",
                serverSelectionTimeoutMS=CONNECT_TIMEOUT_MS,
                socketTimeoutMS=REPLY_TIMEOUT_S * 1000,
                appname="straybit",
            )
            self._client.admin.command("ping")
        return self._client


def _write_counters(client: _Client) -> dict[str, object]:
    """Return, by collection, counts of which one rises with any write; none if it is forbidden."""
    with suppress(OperationFailure, KeyError):
        status = client.admin.command("serverStatus")
        # A transaction's writes are counted before they are visible, and expiry is no operation.
        commits = status["transactions"]["totalCommitted"]
        expired = status["metrics"]["ttl"]["deletedDocuments"]
        totals = client.admin.command("top")["totals"]
        return {
            name: (usage["writeLock"]["count"], commits, expired)
            for name, usage in totals.items()
            if isinstance(usage, dict)
        }
    return {}


def _databases_in_traffic(access: StoreAccess) -> Iterator[str]:
    for request in access.requests:
        database, dot, _ = request.identity.partition(" ")[2].partition(".")
        if dot:
            yield database


def _split(batch: bytes) -> Iterator[bytes]:
    start = 0
    while start < len(batch):
        stop = start + int.from_bytes(batch[start : start + 4], "little")
        yield batch[start:stop]
        start = stop


def _decode(table: str, record: bytes) -> Iterator[StoredRow]:
    document = bson.decode(record, _DECODING)
    yield StoredRow(table, key_of(document, ["_id"]), cells_of(document))
