"""The uploads of trials and probes: write objects, read them back, and judge the answers."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from functools import partial
from typing import Protocol

from straybit.chaos.workload.answers import as_answer, first_failure, reads_per_object
from straybit.chaos.workload.checked_client import LedgerClient
from straybit.chaos.workload.ledger import Ledger, ReadVerdict, payload
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.s3_clients import S3, Reply
from straybit.target import Answer

OBJECT_BYTES = 512
"""Size of the objects that a trial writes, in bytes.

This size leaves enough bits to flip, and keeps a hexdump short.
"""
LARGE_BYTES = 300_000
"""Size of a large object: several buffers of 64 KiB, but below nginx's default limit of 1 MiB."""
PROBE_BYTES = 64
UNPROCESSED_CODES = frozenset({"ServiceUnavailable", "SlowDown", "400", "502", "503", "504"})
"""Error codes for requests that were not processed.

boto3 reports the status as the code if the reply is not an error of S3. That happens if a server
could not even parse the request, or if a balancer found no server.
"""
BUCKET_EXISTS_CODES = frozenset({"BucketAlreadyExists", "BucketAlreadyOwnedByYou"})


class Traffic(Protocol):
    """One kind of traffic; a test can provide its own."""

    def step(self) -> Iterable[Answer]:
        """Send a little traffic, and return the answers that its clients got."""

    def reread(self) -> Iterable[Answer]:
        """Read the written data back after the fault was removed."""


class UploadKind(StrEnum):
    """The kinds of uploads, for which servers tend to have separate code."""

    SMALL = "small upload"
    OVERWRITE = "overwrite"
    LARGE = "large upload"
    MULTIPART = "multipart upload"


class Uploads:
    """Writes and reads new keys of one store, using `clients` in turn. They are given by link.

    `prefix` begins every key, and must be used only once in the life of the bucket.
    The bodies do not depend on it, so a replay flips the same bit of the same body.
    Reading back takes `read_count` reads in a row. It also asks `others`,
    which may lead to another store, so that only changed bytes count there.
    """

    def __init__(
        self,
        clients: Mapping[str, S3],
        bucket: str,
        *,
        prefix: str,
        seed: int,
        others: Mapping[str, S3] | None = None,
        read_count: int = 1,
    ) -> None:
        self.left_out: dict[UploadKind, str] = {}
        """The kinds that are not sent, each with the reason."""
        self._bucket = bucket
        self._prefix = prefix
        self._read_count = read_count
        self._ledger = Ledger(seed)
        self._clients = {
            link: LedgerClient(s3, self._ledger, bucket=bucket)
            for link, s3 in {**clients, **(others or {})}.items()
        }
        self._own_links = tuple(clients)
        self._links = itertools.cycle(clients)
        self._link = self._own_links[0]
        self._key_numbers = itertools.count()
        self._body_numbers = itertools.count()

    def new_key(self) -> str:
        """Return a key that was never used."""
        return f"{self._prefix}/{next(self._key_numbers)}"

    def request(self, method: str, key: str) -> str:
        """Return the name that receipts have for a request."""
        return f"{method} /{self._bucket}/{key}"

    def step(self, count: int = 1) -> Iterator[Answer]:
        """Write small objects through the next client, and then read them."""
        self._link = next(self._links)
        keys = [self.new_key() for _ in range(count)]
        yield from map(self.write, keys)
        yield from map(self.read, keys)

    def write(self, key: str, kind: UploadKind = UploadKind.SMALL) -> Answer:
        """Write a new body."""
        return self._answer("PUT", key, self._link, self._put(key, kind))

    def read(self, key: str) -> Answer:
        """Read an object once."""
        return self._read(key, self._link)

    def rehearse(self, key: str, kind: UploadKind) -> str:
        """Write an object without a fault, and return what went wrong, or an empty string.

        A rejection proves nothing if the unchanged upload is rejected, too.
        A kind that the store does not support or allow is added to `left_out`.
        """
        if kind in self.left_out:
            return ""
        reply = self._put(key, kind)
        # Without small uploads, nothing would be left to test.
        if _is_unsupported(reply) or (reply.is_denied and kind is not UploadKind.SMALL):
            self.left_out[kind] = f"{self._link} answers {reply.code}"
        elif not reply.ok:
            return f"an unchanged {kind} on {self._link} failed: {_describe_error(reply)}"
        return ""

    def describe_left_out(self) -> list[str]:
        """Return a line for each kind in `left_out`."""
        return [f"no {kind} was tested: {reason}" for kind, reason in self.left_out.items()]

    def disconnect(self) -> None:
        """Let the next request open a new connection."""
        self._clients[self._link].close()

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written, through every client."""
        links = list(self._clients)
        keys = self._ledger.keys()
        for key in keys:
            count = reads_per_object(self._read_count, len(keys))
            for link in tuple(links):
                answer = first_failure(partial(self._read, key, link), count)
                if link in self._own_links or answer.wrong or answer.noticed_by:
                    yield answer
                elif answer.lost:
                    links.remove(link)

    def _put(self, key: str, kind: UploadKind) -> Reply:
        size = LARGE_BYTES if kind is UploadKind.LARGE else OBJECT_BYTES
        body = self._ledger.payload("", size, next(self._body_numbers))
        return self._clients[self._link].put(key, body, multipart=kind is UploadKind.MULTIPART)

    def _read(self, key: str, link: str) -> Answer:
        stored = self._clients[link].get(key, may_lag=link not in self._own_links)
        return self._answer("GET", key, link, stored.reply, stored.verdict)

    def _answer(self, method: str, key: str, link: str, reply: Reply, verdict: str = "") -> Answer:
        return as_answer(
            self.request(method, key),
            reply,
            verdict,
            link=link,
            is_unserved=reply.code in UNPROCESSED_CODES,
            # A failed checksum is a notice already, and another store may refuse any request.
            ignores_error=reply.is_bad_checksum or link not in self._own_links,
        )


class UploadProbe:
    """Writes a new value through one service and reads it back. Thread-safe.

    It uses `key_count` keys in turn.
    """

    def __init__(
        self, service: str, s3: S3, bucket: str, *, key_count: int = 1, quota: Quota | None = None
    ) -> None:
        self._quota = quota or Quota(bucket)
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
            client = LedgerClient(self._s3, Ledger(), bucket=self._bucket)  # no older value counts
            put = self._quota.upload(self._s3, lambda: client.put(key, body))
            if not put.ok:
                return self._describe_failure("put", put)
            fetched = client.get(key)
            if not fetched.reply.ok:
                return self._describe_failure("get", fetched.reply)
            if fetched.verdict != ReadVerdict.RIGHT:
                return f"a get through {self._service} returned a different body than was written"
            return ""

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()

    def _describe_failure(self, operation: str, reply: Reply) -> str:
        return f"{operation} through {self._service} failed: {_describe_error(reply)}"


def _describe_error(reply: Reply) -> str:
    return f"{reply.status or 'no reply'} {reply.code or reply.noticed_by}"


def _is_unsupported(reply: Reply) -> bool:
    """Return whether a store refused a request as not implemented, not allowed or too large."""
    if reply.is_bad_checksum:
        return False
    return reply.status in (405, 413, 501) or reply.code in ("NotImplemented", "EntityTooLarge")
