"""The probe of an S3 endpoint: write a new value, and read it back."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress

from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.workload.connections.keys import KeyConnection
from straybit.chaos.workload.connections.quota import Quota
from straybit.chaos.workload.connections.s3_errors import raise_unless_ok
from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.s3_clients import Reply, S3Request
from straybit.chaos.workload.traffic import describe_reply

PROBE_BYTES = 64
MAX_LOGGED_PROBES = 1_000
"""How many requests of probes are kept until a trial copies them into its history."""

BUCKET_EXISTS_CODES = frozenset({"BucketAlreadyExists", "BucketAlreadyOwnedByYou"})

Send = Callable[[S3Request], Reply]


def probe_objects(service: str, bucket: str, *, key_count: int = 1) -> Iterator[S3Request]:
    """Yield S3 upload requests for a health probe forever, each with a new body.

    They use `key_count` object keys in turn.
    """
    keys = [service, *(f"{service}-{number}" for number in range(1, key_count))]
    for number, key in enumerate(itertools.cycle(keys)):
        yield S3Request("PUT", bucket, key, payload(number, service, PROBE_BYTES))


def ensure_bucket(service: str, send: Send, bucket: str) -> str:
    """Create a bucket unless it exists. Return what went wrong, or an empty string."""
    reply = send(S3Request("PUT", bucket))
    if reply.ok or reply.code in BUCKET_EXISTS_CODES:
        return ""
    return f"create bucket through {service} failed: {describe_reply(reply)}"


def making_room(send: Send, quota: Quota, connection: KeyConnection) -> Send:
    """Wrap a function that sends S3 requests, so that it retries an upload to a full bucket.

    Before the retry, it deletes some of the workload's objects.
    """

    def send_within_quota(request: S3Request) -> Reply:
        if request.body is None:
            return send(request)
        replies: list[Reply] = []

        def upload() -> None:
            replies.append(send(request))
            raise_unless_ok(replies[-1])

        with suppress(OSError):  # the reply has it
            quota.upload(upload, connection)
        return replies[-1]

    return send_within_quota


def put(service: str, send: Send, upload: S3Request) -> str:
    """Upload an S3 object for a probe. Return what went wrong, or an empty string."""
    stored = send(upload)
    return "" if stored.ok else f"put through {service} failed: {describe_reply(stored)}"


def put_and_get(service: str, send: Send, upload: S3Request) -> str:
    """Upload an S3 object and read it back. Return what went wrong, or an empty string."""
    if failure := put(service, send, upload):
        return failure
    fetched = send(S3Request("GET", upload.bucket, upload.key))
    if not fetched.ok:
        return f"get through {service} failed: {describe_reply(fetched)}"
    if fetched.body != upload.body:
        return f"a get through {service} returned a different body than was written"
    return ""


def find_failures(results: Mapping[str, str]) -> list[Problem]:
    """Convert each service's error message from a probe into a `Problem`, skipping empty ones."""
    failures = {service: line for service, line in results.items() if line}
    return [Problem(ProblemKind.FAILED_REQUEST, line, node) for node, line in failures.items()]
