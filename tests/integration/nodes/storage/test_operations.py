"""Copies, batch deletions, older lists, versions and conditions, with an unmodified boto3."""

import datetime

import pytest
from botocore.exceptions import ClientError

from straybit_nodes.storage.multipart import MIN_PART
from straybit_nodes.storage.record import BLOCK


def code_of(call, **arguments):
    with pytest.raises(ClientError) as refused:
        call(**arguments)
    return refused.value.response["Error"]["Code"]


def put(s3, *keys, body=b"data"):
    for key in keys:
        s3.put_object(Bucket="photos", Key=key, Body=body)


def read(s3, key):
    return s3.get_object(Bucket="photos", Key=key)["Body"].read()


def test_a_copy_has_data_metadata_and_checksum_of_its_source(s3):
    """A copy keeps metadata unless it is told to replace it."""
    s3.put_object(
        Bucket="photos", Key="a ü/1", Body=b"data", Metadata={"a": "b"}, ContentType="text/plain"
    )
    source = {"Bucket": "photos", "Key": "a ü/1"}
    result = s3.copy_object(Bucket="photos", Key="copy", CopySource=source)["CopyObjectResult"]
    got = s3.get_object(Bucket="photos", Key="copy", ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["Metadata"], got["ContentType"]) == (
        b"data",
        {"a": "b"},
        "text/plain",
    )
    assert result["ChecksumCRC32"] == got["ChecksumCRC32"]
    assert result["ETag"] == got["ETag"]
    changed = {
        "MetadataDirective": "REPLACE",
        "Metadata": {"c": "d"},
        "ChecksumAlgorithm": "SHA256",
    }
    s3.copy_object(Bucket="photos", Key="a ü/1", CopySource=source, **changed)
    got = s3.get_object(Bucket="photos", Key="a ü/1", ChecksumMode="ENABLED")
    assert (got["Body"].read(), got["Metadata"], "ChecksumSHA256" in got) == (
        b"data",
        {"c": "d"},
        True,
    )


def test_a_copy_that_cannot_be_is_refused(s3):
    """A missing source, a failed condition and an unchanged copy to itself get S3's error codes."""
    put(s3, "k")
    source = {"Bucket": "photos", "Key": "k"}
    assert code_of(s3.copy_object, Bucket="photos", Key="k", CopySource=source) == "InvalidRequest"
    assert (
        code_of(s3.copy_object, Bucket="photos", Key="c", CopySource="photos/none") == "NoSuchKey"
    )
    assert (
        code_of(s3.copy_object, Bucket="photos", Key="c", CopySource="nowhere/k") == "NoSuchBucket"
    )
    assert (
        code_of(s3.copy_object, Bucket="photos", Key="c", CopySource="photos") == "InvalidArgument"
    )
    assert (
        code_of(s3.copy_object, Bucket="photos", Key="c", CopySource="photos/k?versionId=3")
        == "NoSuchVersion"
    )
    refused = code_of(
        s3.copy_object, Bucket="photos", Key="c", CopySource=source, CopySourceIfMatch="other"
    )
    assert refused == "PreconditionFailed"
    assert [item["Key"] for item in s3.list_objects_v2(Bucket="photos")["Contents"]] == ["k"]


def test_many_are_deleted_at_once(s3):
    """Keys are deleted independently:
    a missing key counts as deleted, and an unknown version gets its own error.
    """
    keys = [f"k {n}/<&>" for n in range(30)]
    put(s3, *keys, "stays")
    named = [{"Key": key} for key in [*keys, "never was"]] + [{"Key": "stays", "VersionId": "7"}]
    answer = s3.delete_objects(Bucket="photos", Delete={"Objects": named})
    assert [item["Key"] for item in answer["Deleted"]] == [*keys, "never was"]
    assert [(item["Key"], item["Code"]) for item in answer["Errors"]] == [
        ("stays", "NoSuchVersion")
    ]
    assert [item["Key"] for item in s3.list_objects_v2(Bucket="photos")["Contents"]] == ["stays"]
    quiet = s3.delete_objects(
        Bucket="photos", Delete={"Objects": [{"Key": "stays"}], "Quiet": True}
    )
    assert "Deleted" not in quiet
    assert code_of(s3.get_object, Bucket="photos", Key="stays") == "NoSuchKey"


def test_older_clients_list_with_markers(s3):
    """ListObjects continues after a key or a common prefix until everything is listed once."""
    put(s3, "a/1", "a/2", "b", "c/1", "d")
    found, marker = [], ""
    while True:
        page = s3.list_objects(Bucket="photos", Delimiter="/", MaxKeys=1, Marker=marker)
        found += [item["Key"] for item in page.get("Contents", [])]
        found += [item["Prefix"] for item in page.get("CommonPrefixes", [])]
        if not page["IsTruncated"]:
            break
        marker = page["NextMarker"]
    assert found == ["a/", "b", "c/", "d"]
    assert [item["Key"] for item in s3.list_objects(Bucket="photos", Prefix="a/")["Contents"]] == [
        "a/1",
        "a/2",
    ]


def test_every_object_is_its_one_version(s3):
    """An unversioned bucket lists its objects with the version `null`,
    and returns them for that version.
    """
    put(s3, "a", "b/1", "b/2")
    s3.delete_object(Bucket="photos", Key="a")
    pages = list(
        s3.get_paginator("list_object_versions").paginate(
            Bucket="photos", PaginationConfig={"PageSize": 1}
        )
    )
    versions = [item for page in pages for item in page.get("Versions", [])]
    assert [(v["Key"], v["VersionId"], v["IsLatest"]) for v in versions] == [
        ("b/1", "null", True),
        ("b/2", "null", True),
    ]
    assert "Status" not in s3.get_bucket_versioning(Bucket="photos")
    assert s3.get_object(Bucket="photos", Key="b/1", VersionId="null")["Body"].read() == b"data"
    assert code_of(s3.get_object, Bucket="photos", Key="b/1", VersionId="3") == "NoSuchVersion"
    s3.delete_object(Bucket="photos", Key="b/1", VersionId="null")
    assert code_of(s3.get_object, Bucket="photos", Key="b/1") == "NoSuchKey"


def test_a_read_has_conditions(s3):
    """If-Match and If-Unmodified-Since refuse a request.

    If-None-Match and If-Modified-Since report "not modified".
    """
    put(s3, "k")
    head = s3.head_object(Bucket="photos", Key="k")
    etag, made = head["ETag"], head["LastModified"]
    before, after = made - datetime.timedelta(hours=1), made + datetime.timedelta(hours=1)

    def outcome(**conditions):
        codes = []
        for call in (s3.get_object, s3.head_object):
            try:
                answer = call(Bucket="photos", Key="k", **conditions)
                codes.append(200)
                assert "Body" not in answer or answer["Body"].read() == b"data"
            except ClientError as error:
                codes.append(error.response["ResponseMetadata"]["HTTPStatusCode"])
        return codes

    assert outcome(IfMatch=etag) == outcome(IfNoneMatch='"other"') == [200, 200]
    assert outcome(IfMatch='"other"') == outcome(IfUnmodifiedSince=before) == [412, 412]
    assert (
        outcome(IfNoneMatch=etag)
        == outcome(IfNoneMatch="*")
        == outcome(IfModifiedSince=after)
        == [304, 304]
    )
    assert outcome(IfUnmodifiedSince=after) == outcome(IfModifiedSince=before) == [200, 200]
    assert outcome(IfMatch=etag, IfUnmodifiedSince=before) == [200, 200]
    assert outcome(IfNoneMatch='"other"', IfModifiedSince=after) == [200, 200]


def test_a_write_has_conditions(s3):
    """A write can require the key to be absent, or to have a given ETag."""
    first = s3.put_object(Bucket="photos", Key="k", Body=b"1", IfNoneMatch="*")
    assert (
        code_of(s3.put_object, Bucket="photos", Key="k", Body=b"2", IfNoneMatch="*")
        == "PreconditionFailed"
    )
    assert (
        code_of(s3.put_object, Bucket="photos", Key="k", Body=b"2", IfMatch='"other"')
        == "PreconditionFailed"
    )
    assert (
        code_of(s3.put_object, Bucket="photos", Key="none", Body=b"2", IfMatch='"other"')
        == "NoSuchKey"
    )
    assert read(s3, "k") == b"1"
    s3.put_object(Bucket="photos", Key="k", Body=b"2", IfMatch=first["ETag"])
    assert read(s3, "k") == b"2"


def test_a_deletion_has_conditions(s3):
    """A single or batch deletion with an ETag only succeeds if the ETag is the object's."""
    put(s3, "k")
    etag = s3.head_object(Bucket="photos", Key="k")["ETag"]
    assert (
        code_of(s3.delete_object, Bucket="photos", Key="k", IfMatch='"other"')
        == "PreconditionFailed"
    )
    assert code_of(s3.delete_object, Bucket="photos", Key="k", IfMatchSize=4) == "NotImplemented"
    many = s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": "k", "ETag": '"other"'}]})
    assert [item["Code"] for item in many["Errors"]] == ["PreconditionFailed"]
    sized = {"Objects": [{"Key": "k", "Size": 4}]}
    assert code_of(s3.delete_objects, Bucket="photos", Delete=sized) == "NotImplemented"
    assert read(s3, "k") == b"data"
    s3.delete_object(Bucket="photos", Key="k", IfMatch=etag)
    assert code_of(s3.get_object, Bucket="photos", Key="k") == "NoSuchKey"


def test_an_object_has_attributes_and_parts(s3):
    """GetObjectAttributes and `partNumber` describe the parts of an upload.

    Any other object has one part.
    """
    upload = {"Bucket": "photos", "Key": "k"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, ChecksumAlgorithm="CRC32")["UploadId"]
    bodies = [b"a" * MIN_PART, b"b" * 10]
    parts = []
    for n, body in ((2, bodies[0]), (7, bodies[1])):
        part = s3.upload_part(**upload, PartNumber=n, Body=body)
        parts.append(
            {"PartNumber": n, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]}
        )
    done = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    asked = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
    found = s3.get_object_attributes(Bucket="photos", Key="k", ObjectAttributes=asked)
    assert (found["ObjectSize"], found["ObjectParts"]["TotalPartsCount"]) == (MIN_PART + 10, 2)
    assert found["Checksum"] == {
        "ChecksumType": "COMPOSITE",
        "ChecksumCRC32": done["ChecksumCRC32"][: -len("-2")],
    }
    assert f'"{found["ETag"]}"' == s3.head_object(Bucket="photos", Key="k")["ETag"]
    assert "ETag" not in s3.get_object_attributes(
        Bucket="photos", Key="k", ObjectAttributes=["ObjectSize"]
    )
    got = [s3.get_object(Bucket="photos", Key="k", PartNumber=n) for n in (1, 2)]
    assert [each["Body"].read() for each in got] == bodies
    assert {each["PartsCount"] for each in got} == {2}
    assert s3.head_object(Bucket="photos", Key="k", PartNumber=2)["ContentLength"] == 10
    assert code_of(s3.get_object, Bucket="photos", Key="k", PartNumber=3) == "InvalidPartNumber"
    assert (
        code_of(s3.get_object, Bucket="photos", Key="k", PartNumber=1, Range="bytes=0-1")
        == "InvalidRequest"
    )
    put(s3, "plain")
    assert s3.get_object(Bucket="photos", Key="plain", PartNumber=1)["Body"].read() == b"data"


def test_a_range_is_for_one_version(lone, s3):
    """With If-Range of another version the whole object is sent,
    so that a client cannot mix two of them.
    """
    put(s3, "k", body=b"0123456789")
    head = lone.request("HEAD", "/photos/k").headers
    for known, status in ((head["ETag"], 206), (head["Last-Modified"], 206), ('"other"', 200)):
        assert lone.request("GET", "/photos/k", Range="bytes=5-", If_Range=known).status == status


@pytest.mark.parametrize(
    "span", [(0, 0), (BLOCK - 1, BLOCK), (BLOCK, 2 * BLOCK - 1), (5, 2 * BLOCK + 5)]
)
def test_a_range_of_a_large_object_is_verified_without_the_rest(lone, s3, span):
    """Damage in the blocks of a range is detected; damage elsewhere does not affect the read."""
    body = bytes(range(256)) * (2 * BLOCK // 256) + b"the end"
    put(s3, "k", body=body)
    first, last = span
    wanted = f"bytes={first}-{last}"
    assert (
        s3.get_object(Bucket="photos", Key="k", Range=wanted)["Body"].read()
        == body[first : last + 1]
    )
    touched = range(first // BLOCK, last // BLOCK + 1)
    for block in {0, 1, 2} - set(touched):
        lone.control(
            "POST", "/rot", {"bucket": "photos", "key": "k", "offset": block * BLOCK, "bit": 0}
        )
    assert (
        s3.get_object(Bucket="photos", Key="k", Range=wanted)["Body"].read()
        == body[first : last + 1]
    )
    lone.control(
        "POST", "/rot", {"bucket": "photos", "key": "k", "offset": touched[0] * BLOCK, "bit": 0}
    )
    assert code_of(s3.get_object, Bucket="photos", Key="k", Range=wanted) == "ServiceUnavailable"


def test_a_head_of_a_range_and_overridden_headers(s3):
    """A HEAD handles a range like a GET,
    and query parameters can override the headers of a reply.
    """
    put(s3, "k", body=b"0123456789")
    head = s3.head_object(Bucket="photos", Key="k", Range="bytes=2-4")
    assert (head["ContentLength"], head["ContentRange"]) == (3, "bytes 2-4/10")
    got = s3.get_object(
        Bucket="photos", Key="k", ResponseContentType="text/x", ResponseContentDisposition="inline"
    )
    assert (got["ContentType"], got["ContentDisposition"]) == ("text/x", "inline")
    assert got["Body"].read() == b"0123456789"
    assert (
        code_of(s3.get_object, Bucket="photos", Key="k", ResponseContentType="a\nb")
        == "InvalidArgument"
    )


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"<Delete>",
        b"<Other/>",
        b"<Delete></Delete>",
        b"<Delete><Object><Key></Key></Object></Delete>",
        b"<Delete><Object><Key>k</Key><Key>l</Key></Object></Delete>",
        b'<!DOCTYPE x [<!ENTITY a "k">]><Delete><Object><Key>&a;</Key></Object></Delete>',
        "<Delete><Object><Key>k</Key></Object></Delete>".encode("utf-16"),
        b"<Delete>" + b"<Object><Key>k</Key></Object>" * 1001 + b"</Delete>",
        b"\xff\xfe",
        b"<Delete>" + b"<a/>" * 1_000_000 + b"</Delete>",
        b"<a>" * 1_000_000,
    ],
    ids=range(12),
)
def test_a_deletion_that_cannot_be_read_deletes_nothing(lone, s3, body):
    """XML that is invalid, has the wrong content,
    names too many items or declares entities is MalformedXML.
    """
    put(s3, "k")
    answer = lone.request("POST", "/photos?delete", body=body)
    assert (answer.status, b"MalformedXML" in answer.data) == (400, True)
    assert read(s3, "k") == b"data"


@pytest.mark.parametrize(
    "body",
    [
        b"<CompleteMultipartUpload/>",
        b"<CompleteMultipartUpload><Part><ETag>x</ETag></Part></CompleteMultipartUpload>",
        b"<CompleteMultipartUpload><Part><PartNumber>x</PartNumber><ETag>x</ETag></Part></CompleteMultipartUpload>",
        b"<CompleteMultipartUpload><Part><PartNumber>99999999999</PartNumber><ETag>x</ETag></Part>"
        b"</CompleteMultipartUpload>",
    ],
)
def test_a_completion_that_cannot_be_read_is_refused(lone, s3, body):
    """A completion names parts by number and ETag."""
    upload = s3.create_multipart_upload(Bucket="photos", Key="k")["UploadId"]
    answer = lone.request("POST", f"/photos/k?uploadId={upload}", body=body)
    assert (answer.status, b"MalformedXML" in answer.data) == (400, True)


def test_a_bucket_is_made_wherever_it_is_asked_for(lone, s3):
    """Any region is accepted, creating the bucket again fails where it does in S3,
    and garbage is refused.
    """
    elsewhere = {"LocationConstraint": "eu-west-1"}
    s3.create_bucket(Bucket="second", CreateBucketConfiguration=elsewhere)
    s3.create_bucket(Bucket="second")
    code = code_of(s3.create_bucket, Bucket="second", CreateBucketConfiguration=elsewhere)
    assert code == "BucketAlreadyOwnedByYou"
    answer = lone.request("PUT", "/third", body=b"<rubbish")
    assert (answer.status, b"MalformedXML" in answer.data) == (400, True)
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["photos", "second"]
