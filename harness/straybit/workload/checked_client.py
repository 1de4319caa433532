"""An S3 client that records its writes in the ledger, and checks its reads against it."""

from __future__ import annotations

import msgspec

from straybit.workload.ledger import Ledger
from straybit.workload.s3_clients import S3, Reply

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

    def put(self, key: str, body: bytes) -> Reply:
        """Write an object and record the result.

        A 4xx status counts as refused. After a 5xx status or no reply, the write stays uncertain.
        """
        write = self._ledger.begin(key, body)
        reply = self._s3.put(self._bucket, key, body)
        if reply.ok:
            self._ledger.ack(write)
        elif 400 <= reply.status < 500:
            self._ledger.refuse(write)
        return reply

    def get(self, key: str) -> Stored:
        """Read an object, and return the reply with the ledger's verdict on it."""
        reply = self._s3.get(self._bucket, key)
        if reply.ok:
            verdict = self._ledger.check(key, reply.body)
        elif reply.status == 404:
            verdict = self._ledger.check(key, outcome=None)  # the object is missing
        else:
            read_error = OSError(reply.code)
            verdict = self._ledger.check(key, read_error)
        return Stored(key, verdict, reply)

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()
