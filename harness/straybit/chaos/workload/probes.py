"""The probe of an S3 endpoint: write a new value, and read it back."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from functools import partial

from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.s3_clients import Reply, S3Request
from straybit.chaos.workload.traffic import describe_reply

PROBE_BYTES = 64
MAX_LOGGED_PROBES = 1_000
"""How many requests of probes are kept until a trial copies them into its history."""

BUCKET_EXISTS_CODES = frozenset({"BucketAlreadyExists", "BucketAlreadyOwnedByYou"})

Send = Callable[[S3Request], Reply]


def probe_objects(service: str, bucket: str, *, key_count: int = 1) -> Iterator[S3Request]:
    """Yield uploads of new values to `key_count` keys in turn."""
    keys = [service, *(f"{service}-{number}" for number in range(1, key_count))]
    for number, key in enumerate(itertools.cycle(keys)):
        yield S3Request("PUT", bucket, key, payload(number, service, PROBE_BYTES))


def ensure_bucket(service: str, send: Send, bucket: str) -> str:
    """Create a bucket unless it exists. Return what went wrong, or an empty string."""
    reply = send(S3Request("PUT", bucket))
    if reply.ok or reply.code in BUCKET_EXISTS_CODES:
        return ""
    return f"create bucket through {service} failed: {describe_reply(reply)}"


def put(service: str, send: Send, upload: S3Request, quota: Quota | None = None) -> str:
    """Send an upload. Return what went wrong, or an empty string."""
    stored = send(upload) if quota is None else quota.upload(send, partial(send, upload))
    return "" if stored.ok else f"put through {service} failed: {describe_reply(stored)}"


def put_and_get(service: str, send: Send, upload: S3Request, quota: Quota | None = None) -> str:
    """Send an upload, and read its object. Return what went wrong, or an empty string."""
    if failure := put(service, send, upload, quota):
        return failure
    fetched = send(S3Request("GET", upload.bucket, upload.key))
    if not fetched.ok:
        return f"get through {service} failed: {describe_reply(fetched)}"
    if fetched.body != upload.body:
        return f"a get through {service} returned a different body than was written"
    return ""
