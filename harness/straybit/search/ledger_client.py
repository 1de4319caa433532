"""An S3 client that records its writes in the ledger, and checks its reads against it."""

from __future__ import annotations

import msgspec

from straybit.chaos.workload.s3_clients import S3, Reply
from straybit.search.ledger import Ledger

BUCKET = "straybit"
"""The bucket to which a scenario's workload writes."""


class Stored(msgspec.Struct, frozen=True):
    """The result of reading one key: the ledger's verdict, and the client's reply."""

    key: str
    verdict: str
    reply: Reply


class LedgerClient:
    """Writes and reads objects of `bucket` through `s3`, and checks them against `ledger`.

    Thread-safe if `s3` and `ledger` are.
    """

    def __init__(self, s3: S3, ledger: Ledger, *, bucket: str = BUCKET) -> None:
        self._s3 = s3
        self._ledger = ledger
        self._bucket = bucket

    def create_bucket(self) -> Reply:
        """Create the bucket if it does not exist."""
        return self._s3.create_bucket(self._bucket)

    def put(self, key: str, body: bytes, *, multipart: bool = False) -> Reply:
        """Write an object. Unless that succeeds or is refused, the write stays uncertain."""
        put = self._s3.put_multipart if multipart else self._s3.put
        write = self._ledger.begin(key, body)
        reply = put(self._bucket, key, body)
        if reply.ok:
            self._ledger.ack(write)
        elif reply.is_refused:
            self._ledger.refuse(write)
        return reply

    def get(self, key: str) -> Stored:
        """Read an object, and judge it by the writes that were acknowledged when the read began."""
        since = self._ledger.mark()
        reply = self._s3.get(self._bucket, key)
        if reply.ok:
            verdict = self._ledger.check(key, reply.body, since)
        elif reply.status == 404:
            verdict = self._ledger.check(key, None, since)
        else:
            verdict = self._ledger.check(key, OSError(reply.code))
        return Stored(key, verdict, reply)

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()
