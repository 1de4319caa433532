"""S3's operations on buckets, and the choice of the method for each operation, without sockets."""

from __future__ import annotations

from collections.abc import Callable

from straybit_nodes.storage.answers import XML, S3Reply, buckets_xml, list_v1_xml, list_xml, versions_xml
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.documents import parse_create_bucket
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.listing import ListQuery, Page, parse_list
from straybit_nodes.storage.multipart import UploadService
from straybit_nodes.storage.objects import ObjectService
from straybit_nodes.storage.record import Record
from straybit_nodes.storage.request import Operation, S3Call
from straybit_nodes.storage.xml import document

_FIRST_PLACE = "us-east-1"
"""The region in which creating an existing bucket is not an error, for old clients (S3 API reference, CreateBucket)."""


_DESCRIPTIONS = {
    Operation.GET_BUCKET_LOCATION: document("LocationConstraint"),
    Operation.GET_BUCKET_VERSIONING: document("VersioningConfiguration"),
}
"""Constant answers for every bucket: there is one location, and versioning was never enabled."""


class S3Service:
    """S3's operations. `checksums` enables `content-checksum`. All errors are S3Errors.

    As in boto3, each operation has a method with its name, here or in one of the other services.
    """

    def __init__(self, coordinator: Coordinator, *, checksums: bool = True) -> None:
        self._coordinator = coordinator
        self._services = (self, ObjectService(coordinator), UploadService(coordinator, checksums=checksums))

    async def handle(self, call: S3Call) -> S3Reply:
        """Carry out the operation of a call."""
        name = call.operation.name.lower()
        carry_out = next(getattr(service, name) for service in self._services if hasattr(service, name))
        answer: S3Reply = await carry_out(call)
        return answer

    async def list_buckets(self, _call: S3Call) -> S3Reply:
        """ListBuckets."""
        return S3Reply(200, XML, buckets_xml(await self._coordinator.buckets()))

    async def create_bucket(self, call: S3Call) -> S3Reply:
        """CreateBucket."""
        place = parse_create_bucket(call.body)
        there = await self._coordinator.bucket(call.bucket)
        if there is not None and place not in {"", _FIRST_PLACE}:
            raise S3Error("BucketAlreadyOwnedByYou", "Your previous request to create the named bucket succeeded.")
        if there is None:
            await self._coordinator.write(Record(bucket=call.bucket, key="", stamp=call.stamp))
        return S3Reply(200, {"Location": f"/{call.bucket}"})

    async def head_bucket(self, call: S3Call) -> S3Reply:
        """HeadBucket, GetBucketLocation and GetBucketVersioning."""
        await self._coordinator.need_bucket(call.bucket)
        return S3Reply(200, XML, _DESCRIPTIONS.get(call.operation, b""))

    get_bucket_location = get_bucket_versioning = head_bucket

    async def delete_bucket(self, call: S3Call) -> S3Reply:
        """DeleteBucket."""
        await self._coordinator.need_bucket(call.bucket)
        page = await self._coordinator.page(call.bucket, ListQuery(max_keys=1))
        while page.next_marker and not page.contents:  # only delete markers so far
            page = await self._coordinator.page(call.bucket, ListQuery(max_keys=1, after=page.next_marker))
        if page.contents:
            raise S3Error("BucketNotEmpty", "The bucket you tried to delete is not empty")
        await self._coordinator.write(Record(bucket=call.bucket, key="", stamp=call.stamp, deleted=True))
        return S3Reply(204)

    async def list_objects_v2(self, call: S3Call) -> S3Reply:
        """ListObjectsV2."""
        return await self._list(call, parse_list(call.query), list_xml)

    async def list_objects(self, call: S3Call) -> S3Reply:
        """ListObjects."""
        return await self._list(call, parse_list(call.query, "marker"), list_v1_xml)

    async def list_object_versions(self, call: S3Call) -> S3Reply:
        """ListObjectVersions."""
        return await self._list(call, parse_list(call.query, "key-marker"), versions_xml)

    async def _list(self, call: S3Call, query: ListQuery, write: Callable[[str, ListQuery, Page], bytes]) -> S3Reply:
        await self._coordinator.need_bucket(call.bucket)
        return S3Reply(200, XML, write(call.bucket, query, await self._coordinator.page(call.bucket, query)))
