"""The workload's client for an S3 endpoint."""

from __future__ import annotations

from collections.abc import Callable, Collection

from straybit.chaos.workload.ledger import payload
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.s3_clients import S3, Reply
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.values import value_of

PADDING_BYTES = (44, 44, 8_000)
"""What follows the value in successive objects. Many stores keep small ones in their metadata."""


class ObjectClient:
    """See `Client`. Each object is read `server_count` times in a row, to meet every server."""

    def __init__(
        self, s3: S3, bucket: str, *, server_count: int = 1, quota: Quota | None = None
    ) -> None:
        self._quota = quota
        self._s3 = s3
        self._bucket = bucket
        self._server_count = server_count

    def write(self, key: str, value: bytes) -> None:
        """See Client."""
        body = value + _padding(key)
        if self._quota is None:
            require_success(self._put(key, body))
        else:
            require_success(self._quota.upload(self._s3, lambda: self._put(key, body)))
            self._quota.add(key, body)

    def _put(self, key: str, body: bytes) -> Reply:
        reply = self._s3.put(self._bucket, key, body)
        if reply.code == "NoSuchBucket":
            self._s3.create_bucket(self._bucket)
            reply = self._s3.put(self._bucket, key, body)
        return reply

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See Client."""
        return {key: value for key in keys if (value := self._read_everywhere(key)) is not None}

    def _read_everywhere(self, key: str) -> bytes | None:
        """Return the value, b"" if any server has a changed object, or None if any has none."""
        value = value_of(key)
        for _ in range(self._server_count):
            reply = self._s3.get(self._bucket, key)
            if reply.status == 404:
                return None
            require_success(reply)
            if reply.body != value + _padding(key):
                return b""
        return value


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

    return DataStore(
        "S3",
        clients_with("md5", quota),
        clients_with=clients_with,  # for flips, whose damage a second attempt could replace
        quota=quota or Quota(bucket),
        reads_singly=True,
        has_rotation=server_count > 1,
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
    if reply.is_lost:
        raise TimeoutError(f"no reply ({reply.code})")
    if not reply.ok:
        raise OSError(f"{reply.status} {reply.code or reply.noticed_by}")
