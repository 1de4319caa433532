"""The workload's client for an S3 endpoint."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial

from straybit.chaos.workload.mixed.s3_client import ETags, S3KeyClient
from straybit.chaos.workload.payloads import payload
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.recorder import Recorder
from straybit.chaos.workload.s3_clients import S3, Reply, S3Request
from straybit.chaos.workload.stores import DataStore, read_each
from straybit.chaos.workload.values import value_of

PADDING_BYTES = (44, 44, 8_000)
"""What follows the value in successive objects. Many stores keep small ones in their metadata."""


class ObjectClient:
    """See `NodeAccess`. Each object is read `server_count` times in a row, to meet every server."""

    def __init__(
        self, s3: S3, bucket: str, *, server_count: int = 1, quota: Quota | None = None
    ) -> None:
        self._quota = quota
        self._s3 = s3
        self._bucket = bucket
        self._server_count = server_count

    def write(self, recorder: Recorder, key: str) -> None:
        """See NodeAccess."""
        send = partial(recorder.send, self._s3)
        request = S3Request("PUT", self._bucket, key, body_of(key))

        def put() -> Reply:
            reply = send(request)
            if reply.code == "NoSuchBucket":
                send(S3Request("PUT", self._bucket))
                reply = send(request)
            return reply

        if self._quota is None:
            require_success(put())
        else:
            require_success(self._quota.upload(send, put))
            self._quota.add(key, body_of(key))

    def read(self, recorder: Recorder, keys: Sequence[str], *, is_all: bool) -> dict[str, bytes]:
        """See NodeAccess. Nothing is listed, since each key has its own request."""
        read_each(keys, partial(self._read_everywhere, recorder))
        return {}

    def _read_everywhere(self, recorder: Recorder, key: str) -> None:
        for _ in range(self._server_count):
            reply = recorder.send(self._s3, S3Request("GET", self._bucket, key))
            if reply.status == 404:
                return
            require_success(reply)


def object_store(
    nodes: Collection[str],
    connect: Callable[[str, str], S3],
    *,
    bucket: str,
    server_count: int = 1,
    quota: Quota | None = None,
) -> DataStore:
    """Return the store behind some endpoints. `connect` takes one of them, and a checksum."""

    def clients_with(checksum: str, within: Quota | None = None) -> dict[str, ObjectClient]:
        return {
            node: ObjectClient(
                connect(node, checksum), bucket, server_count=server_count, quota=within
            )
            for node in nodes
        }

    etags = ETags()

    def connect_mixed(node: str, timeout_s: float) -> S3KeyClient:
        return S3KeyClient(connect(node, "md5").address, bucket, timeout_s=timeout_s, etags=etags)

    return DataStore(
        "S3",
        clients_with("md5", quota),
        clients_with=clients_with,  # for flips, whose damage a second attempt could replace
        quota=quota or Quota(bucket),
        reads_singly=True,
        server_count=server_count,
        connect=connect_mixed,
        has_own_probe=True,
    )


def body_of(key: str) -> bytes:
    """Return the whole object that the workload stores under a key."""
    return value_of(key) + _padding(key)


def _padding(key: str) -> bytes:
    size = PADDING_BYTES[int(key[-4:], 16) % len(PADDING_BYTES)]
    return payload(0, key, size)


def require_success(reply: Reply) -> None:
    """Raise TimeoutError if there was no reply, and OSError if it was an error."""
    if reply.is_lost and not reply.is_cut_short:
        raise TimeoutError(reply.error)
    if not reply.ok:
        raise OSError(reply.error)
