"""S3's operations on buckets, and the choice of the method for each operation, without sockets."""

from __future__ import annotations

from collections.abc import Mapping

from straybit_nodes.storage.answers import OWNER, S3Reply, iso_date, key_encoder, xml_reply
from straybit_nodes.storage.documents import parse_create_bucket
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.listing import ListQuery, Page, parse_list
from straybit_nodes.storage.multipart import UploadService
from straybit_nodes.storage.record import Record
from straybit_nodes.storage.request import S3Call

_FIRST_PLACE = "us-east-1"
"""The region in which creating an existing bucket is not an error,
for old clients (S3 API reference, CreateBucket).
"""


class S3Service(UploadService):
    """All operations of S3: adds those on buckets to those on objects and uploads.

    As in boto3, each operation has a method with its name.
    """

    async def handle(self, call: S3Call) -> S3Reply:
        """Carry out the operation of a call."""
        answer: S3Reply = await getattr(self, call.operation.name.lower())(call)
        return answer

    async def list_buckets(self, _call: S3Call) -> S3Reply:
        """ListBuckets."""
        buckets = await self.coordinator.buckets()
        items = [
            {"Name": bucket.bucket, "CreationDate": iso_date(bucket.stamp)} for bucket in buckets
        ]
        return xml_reply("ListAllMyBucketsResult", {"Owner": OWNER, "Buckets": {"Bucket": items}})

    async def create_bucket(self, call: S3Call) -> S3Reply:
        """CreateBucket."""
        place = parse_create_bucket(call.body)
        there = await self.coordinator.bucket(call.bucket)
        if there is not None and place not in {"", _FIRST_PLACE}:
            raise S3Error(
                "BucketAlreadyOwnedByYou",
                "Your previous request to create the named bucket succeeded.",
            )
        if there is None:
            await self.coordinator.write(Record(bucket=call.bucket, key="", stamp=call.stamp))
        return S3Reply(200, {"Location": f"/{call.bucket}"})

    async def head_bucket(self, call: S3Call) -> S3Reply:
        """HeadBucket."""
        await self.coordinator.need_bucket(call.bucket)
        return S3Reply(200, {"Content-Type": "application/xml"})

    async def get_bucket_location(self, call: S3Call) -> S3Reply:
        """GetBucketLocation; there is only one location."""
        await self.coordinator.need_bucket(call.bucket)
        return xml_reply("LocationConstraint")

    async def get_bucket_versioning(self, call: S3Call) -> S3Reply:
        """GetBucketVersioning; versioning was never enabled."""
        await self.coordinator.need_bucket(call.bucket)
        return xml_reply("VersioningConfiguration")

    async def delete_bucket(self, call: S3Call) -> S3Reply:
        """DeleteBucket."""
        await self.coordinator.need_bucket(call.bucket)
        page = await self.coordinator.page(call.bucket, ListQuery(max_keys=1))
        while page.next_marker and not page.contents:  # only delete markers so far
            page = await self.coordinator.page(
                call.bucket, ListQuery(max_keys=1, after=page.next_marker)
            )
        if page.contents:
            raise S3Error("BucketNotEmpty", "The bucket you tried to delete is not empty")
        await self.coordinator.write(
            Record(bucket=call.bucket, key="", stamp=call.stamp, deleted=True)
        )
        return S3Reply(204)

    async def list_objects_v2(self, call: S3Call) -> S3Reply:
        """ListObjectsV2."""
        head, page = await self._list(call, marker="")
        markers = {
            "KeyCount": len(page.contents) + len(page.prefixes),
            "ContinuationToken": call.query.get("continuation-token") or None,
            "StartAfter": key_encoder(call.query)(call.query.get("start-after", "")) or None,
            "NextContinuationToken": page.next_token or None,
        }
        owner = OWNER if call.query.get("fetch-owner", "").lower() == "true" else None
        return xml_reply(
            "ListBucketResult", head, markers, _page_elements(call, page, "Contents", Owner=owner)
        )

    async def list_objects(self, call: S3Call) -> S3Reply:
        """ListObjects, which clients used before 2016.

        The answer has NextMarker whenever there is more.
        """
        head, page = await self._list(call, marker="marker")
        encode = key_encoder(call.query)
        markers = {
            "Marker": encode(call.query.get("marker", "")),
            "NextMarker": encode(page.next_marker) or None,
        }
        return xml_reply(
            "ListBucketResult", head, markers, _page_elements(call, page, "Contents", Owner=OWNER)
        )

    async def list_object_versions(self, call: S3Call) -> S3Reply:
        """ListObjectVersions; since buckets are unversioned, every version is `null`."""
        head, page = await self._list(call, marker="key-marker")
        encode = key_encoder(call.query)
        markers = {"KeyMarker": encode(call.query.get("key-marker", "")), "VersionIdMarker": ""}
        if page.next_token:
            markers |= {"NextKeyMarker": encode(page.next_marker), "NextVersionIdMarker": "null"}
        versions = _page_elements(
            call, page, "Version", VersionId="null", IsLatest=True, Owner=OWNER
        )
        return xml_reply("ListVersionsResult", head, markers, versions)

    async def _list(self, call: S3Call, marker: str) -> tuple[Mapping[str, object], Page]:
        """Return the elements with which every list begins, and one page.

        `marker` is as for `parse_list`.
        """
        query, encode = parse_list(call.query, marker), key_encoder(call.query)
        await self.coordinator.need_bucket(call.bucket)
        page = await self.coordinator.page(call.bucket, query)
        head = {
            "Name": call.bucket,
            "Prefix": encode(query.prefix),
            "MaxKeys": query.max_keys,
            "Delimiter": encode(query.delimiter) or None,
            "EncodingType": call.query.get("encoding-type"),
            "IsTruncated": bool(page.next_token),
        }
        return head, page


def _page_elements(call: S3Call, page: Page, item: str, **values: object) -> Mapping[str, object]:
    """Return a page's common prefixes, and an element `item` for each object.

    `values` are added to each of these elements.
    """
    encode = key_encoder(call.query)
    items = [
        {
            "Key": encode(summary.key),
            "LastModified": iso_date(summary.stamp),
            "ETag": f'"{summary.etag}"',
            "Size": summary.size,
            "StorageClass": "STANDARD",
            **values,
        }
        for summary in page.contents
    ]
    return {item: items, "CommonPrefixes": [{"Prefix": encode(prefix)} for prefix in page.prefixes]}
