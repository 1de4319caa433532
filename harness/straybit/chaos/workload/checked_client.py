"""An S3 client that records its writes in the ledger, and checks its reads against it."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import msgspec

from straybit.chaos.workload.ledger import Ledger
from straybit.chaos.workload.s3_clients import S3, Reply

BUCKET = "straybit"
"""The bucket to which a scenario's workload writes."""


class Stored(msgspec.Struct, frozen=True):
    """The result of reading one key: the ledger's verdict, and the client's reply."""

    key: str
    verdict: str
    reply: Reply


def record_write(ledger: Ledger, key: str, body: bytes | None, send: Callable[[], Reply]) -> Reply:
    """Send a write, or a delete if `body` is None, and record its result.

    A 4xx status counts as refused. After a 5xx status or no reply, the write stays uncertain.
    """
    write = ledger.begin(key, body)
    reply = send()
    if reply.ok:
        ledger.ack(write)
    elif 400 <= reply.status < 500:
        ledger.refuse(write)
    return reply


def judge_read(
    ledger: Ledger, key: str, send: Callable[[], Reply], *, may_lag: bool = False
) -> Stored:
    """Send a read, and judge it by the writes that were acknowledged when it began.

    With `may_lag`, any earlier value is right, too, and so is a missing object.
    """
    since = 0 if may_lag else ledger.mark()
    reply = send()
    if reply.ok:
        verdict = ledger.check(key, reply.body, since)
    elif reply.status == 404:
        verdict = ledger.check(key, None, since)
    else:
        verdict = ledger.check(key, OSError(reply.code))
    return Stored(key, verdict, reply)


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
        """Write an object and record the result; see `record_write`."""
        put = self._s3.put_multipart if multipart else self._s3.put
        return record_write(self._ledger, key, body, partial(put, self._bucket, key, body))

    def get(self, key: str, *, may_lag: bool = False) -> Stored:
        """Read an object, and return the reply with the ledger's verdict; see `judge_read`."""
        get = partial(self._s3.get, self._bucket, key)
        return judge_read(self._ledger, key, get, may_lag=may_lag)

    def close(self) -> None:
        """Close the client's connections."""
        self._s3.close()
