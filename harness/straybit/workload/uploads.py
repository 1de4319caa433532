"""The uploads of trials and probes: write objects, read them back, and judge the answers."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Iterable, Iterator, Mapping
from typing import Protocol

from straybit.target import Answer
from straybit.workload.checked_client import LedgerClient
from straybit.workload.ledger import Ledger, payload
from straybit.workload.s3_clients import S3, Reply

OBJECT_BYTES = 512
"""Size of the objects that a trial writes, in bytes.

This size leaves enough bits to flip, and keeps a hexdump short.
"""
PROBE_BYTES = 64
UNPROCESSED_CODES = frozenset({"ServiceUnavailable", "SlowDown", "400", "502", "503", "504"})
"""Error codes for requests that were not processed.

boto3 reports the status as the code if the reply is not an error of S3. That happens if a server
could not even parse the request, or if a balancer found no server.
"""
BUCKET_EXISTS_CODES = frozenset({"BucketAlreadyExists", "BucketAlreadyOwnedByYou"})
WRONG = {
    "wrong": "was answered with other bytes than were written",
    "lost": "was answered as if it were not there",
}
"""Descriptions of wrong answers that a client accepted, by the ledger's verdict."""


class Traffic(Protocol):
    """One kind of traffic; a test can provide its own."""

    def step(self) -> Iterable[Answer]:
        """Send a little traffic, and return the answers that its clients got."""

    def reread(self) -> Iterable[Answer]:
        """Read the written data back after the fault was removed."""


class Uploads:
    """Writes and reads new keys of one store, using `clients` in turn. They are given by link.

    `prefix` begins every key, and must be used only once in the life of the bucket.
    The bodies do not depend on it, so a replay flips the same bit of the same body.
    """

    def __init__(self, clients: Mapping[str, S3], bucket: str, *, prefix: str, seed: int) -> None:
        self._bucket = bucket
        self._prefix = prefix
        self._ledger = Ledger(seed)
        self._clients = {
            link: LedgerClient(s3, self._ledger, bucket=bucket) for link, s3 in clients.items()
        }
        self._links = itertools.cycle(clients)
        self._numbers = itertools.count()

    def step(self) -> Iterator[Answer]:
        """Write one object and read it."""
        return self._write_and_read(next(self._numbers))

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written, through every client."""
        for key in sorted(self._ledger.keys()):
            for link in self._clients:
                yield self._read(key, link)

    def _write_and_read(self, number: int) -> Iterator[Answer]:
        key = f"{self._prefix}/{number}"
        link = next(self._links)
        reply = self._clients[link].put(key, self._ledger.payload("", OBJECT_BYTES, number))
        yield self._answer("PUT", key, link, reply)
        yield self._read(key, link)

    def _read(self, key: str, link: str) -> Answer:
        stored = self._clients[link].get(key)
        return self._answer("GET", key, link, stored.reply, stored.verdict)

    def _answer(self, method: str, key: str, link: str, reply: Reply, verdict: str = "") -> Answer:
        is_lost = reply.is_lost or reply.code in UNPROCESSED_CODES
        # Report no error twice: a failed checksum is a notice, and the ledger judges a 404.
        is_explained = reply.is_bad_checksum or (reply.status == 404 and verdict)
        return Answer(
            request=f"{method} /{self._bucket}/{key}",
            wrong=WRONG.get(verdict, ""),
            noticed_by="" if is_lost or is_explained else reply.refusal,
            lost=is_lost,
            link=link,
        )


class UploadProbe:
    """Writes a new value through one service and reads it back. Thread-safe.

    It uses `key_count` keys in turn.
    """

    def __init__(self, service: str, s3: S3, bucket: str, *, key_count: int = 1) -> None:
        self._keys = itertools.cycle([service, *(f"{service}-{n}" for n in range(1, key_count))])
        self._service = service
        self._s3 = s3
        self._bucket = bucket
        self._numbers = itertools.count()
        self.has_bucket = False
        self._lock = threading.Lock()

    def probe(self) -> str:
        """Return what went wrong, or an empty string."""
        with self._lock:
            body = payload(next(self._numbers), self._service, PROBE_BYTES)
            if not self.has_bucket:
                created = self._s3.create_bucket(self._bucket)
                if not created.ok and created.code not in BUCKET_EXISTS_CODES:
                    return self._describe_failure("create bucket", created)
                self.has_bucket = True
            key = next(self._keys)
            put = self._s3.put(self._bucket, key, body)
            if not put.ok:
                return self._describe_failure("put", put)
            fetched = self._s3.get(self._bucket, key)
            if not fetched.ok:
                return self._describe_failure("get", fetched)
            if fetched.body != body:
                return f"a get through {self._service} returned a different body than was written"
            return ""

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()

    def _describe_failure(self, operation: str, reply: Reply) -> str:
        return (
            f"{operation} through {self._service} failed: "
            f"{reply.status or 'no reply'} {reply.code or reply.noticed_by}"
        )
