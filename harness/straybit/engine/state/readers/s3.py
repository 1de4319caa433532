"""The objects of an S3 server as rows: a bucket is a table, with a key, a size and an ETag."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import closing
from functools import partial
from os.path import commonprefix
from typing import TYPE_CHECKING
from urllib.parse import unquote

import boto3
import msgspec
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from botocore.parsers import ResponseParserError

from straybit.engine.state.readers.access import REPLY_TIMEOUT_S, ServerReader, StoreAccess
from straybit.engine.state.readers.logins import StoreLogin, client_variable
from straybit.engine.state.readers.mirror import TableScan, chunk_of, join_records
from straybit.engine.state.rows import StoredRow
from straybit.stores.catalog import known_stores
from straybit.stores.logins import resolve_s3_keys
from straybit.stores.references import LoginSource
from straybit_faults.proxy.address import format_address

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client

MAX_OBJECTS = 100_000
"""Maximum number of objects in a bucket. Each read lists them all."""

_CREDENTIAL = re.compile(r"Credential=(?P<key>[^/]+)/\d{8}/(?P<region>[^/]+)/s3/")
_BUCKET = re.compile(r"[A-Z]+ /([^/?]+)")
_CELLS = msgspec.json.Decoder(dict[str, str])
_SECRET_NAME = re.compile("SECRET|PASSWORD", re.IGNORECASE)


class S3Reader(ServerReader):
    """Lists all buckets of an application's own server, or those that it uses on a shared one."""

    errors = (BotoCoreError, ClientError, ResponseParserError, OSError)
    login_variables = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"

    def __init__(self, access: StoreAccess) -> None:
        self._regions: dict[str, str] = {}  # by the access keys that have signed requests
        self._buckets: set[str] = set()
        for request in access.requests:
            header = request.content_of("header.authorization").decode("latin-1")
            if credential := _CREDENTIAL.search(header or unquote(request.identity)):
                self._regions[credential["key"]] = credential["region"]
                self._buckets.update(_BUCKET.findall(request.identity))
        super().__init__(access)

    def find_logins(self) -> Iterable[StoreLogin]:
        """Yield the keys with which the application has signed requests, and no login."""
        yield from (login for login in self.access.logins if login.user in self._regions)
        for settings in (*self.access.clients, self.access.settings):
            for name, value in settings.environment.items():
                if value in self._regions and (secret := _secret_beside(name, settings)):
                    yield StoreLogin(value, secret)
        yield StoreLogin()
        if self.access.is_shared:
            return
        for store in known_stores():
            for key, secret in resolve_s3_keys(store, self.access.settings):
                if key in self._regions:  # another account may see other buckets
                    yield StoreLogin(key, secret)

    def scan(self) -> Iterator[TableScan]:
        """See ServerReader."""
        with self.access.reach() as address, closing(self._connect(*address)) as client:
            for bucket in self._find_buckets(client):
                if not self.access.is_excluded(bucket):
                    chunk = chunk_of(0, join_records(self._list(client, bucket)))
                    yield TableScan(bucket, [chunk], partial(_decode, bucket))

    def disconnect(self) -> None:
        """Do nothing: each scan has its own connection."""

    def _connect(self, host: str, port: int) -> S3Client:
        config = Config(
            signature_version="s3v4" if self.login.user else UNSIGNED,
            s3={"addressing_style": "path"},
            retries={"total_max_attempts": 1},
            read_timeout=REPLY_TIMEOUT_S,
            proxies={},
        )
        # With explicit keys or UNSIGNED, boto3 looks for no other credentials.
        client: S3Client = boto3.client(
            "s3",
            endpoint_url=f"http://{format_address(host, port)}",
            aws_access_key_id=self.login.user,
            aws_secret_access_key=self.login.password,
            region_name=self._regions.get(self.login.user, "us-east-1"),
            config=config,
        )
        return client

    def _find_buckets(self, client: S3Client) -> list[str]:
        # Without a login, a server may list no buckets, although it has some.
        if self.login.user and not self.access.is_shared:
            return [bucket["Name"] for bucket in client.list_buckets().get("Buckets", ())]
        if not self._buckets:
            raise self.failure("no request names a bucket", "Use path-style addresses")
        return sorted(self._buckets)

    def _list(self, client: S3Client, bucket: str) -> list[bytes]:
        records = []
        for page in client.get_paginator("list_objects_v2").paginate(Bucket=bucket):
            if "IsTruncated" not in page:
                raise self.failure(f"{bucket} has no listing", "Use path-style addresses")
            for item in page.get("Contents", ()):
                etag = item.get("ETag", "").strip('"')
                cells = {"key": item["Key"], "size": str(item["Size"]), "etag": etag}
                records.append(msgspec.json.encode(cells))
            if len(records) > MAX_OBJECTS:
                reason = f"{bucket} has more than {MAX_OBJECTS:,} objects"
                raise self.failure(reason, f"Add --exclude {self.access.name}={bucket}")
        return records


def _decode(bucket: str, record: bytes) -> list[StoredRow]:
    cells = _CELLS.decode(record)
    return [StoredRow(bucket, cells["key"], cells)]


def _secret_beside(key_variable: str, settings: LoginSource) -> str:
    """Return the secret whose variable has the longest prefix in common with the key's."""

    def shared_length(name: str) -> int:
        return len(commonprefix([name, key_variable]))  # noqa: RUF071 - these are no paths

    names = filter(_SECRET_NAME.search, settings.environment)
    nearest = max(names, key=shared_length, default="")
    return (
        client_variable(settings, nearest.removesuffix("_FILE")) if shared_length(nearest) else ""
    )
