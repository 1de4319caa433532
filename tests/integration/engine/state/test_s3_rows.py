"""The objects of a real S3 server are read as rows."""

from contextlib import closing, nullcontext

import boto3
import pytest
import servers

from straybit.engine.state.readers.access import StoreAccess
from straybit.engine.state.readers.logins import StoreLogin
from straybit.engine.state.readers.s3 import S3Reader
from straybit.engine.state.rows import StoreError
from straybit.stores.references import LoginSource
from straybit_faults.about import WholeMessage
from straybit_faults.wire import Direction

pytestmark = pytest.mark.slow

SETTINGS = {"DB_PASSWORD": "other", "FILES_KEY": "uploader", "FILES_SECRET": "its-secret"}


def open_reader(server, bucket):
    target = f"/{bucket}/a?X-Amz-Credential=uploader%2F20260101%2Fus-east-1%2Fs3%2Faws4_request"
    upload = WholeMessage(
        direction=Direction.UP, kind="request", identity=f"PUT {target}", data=b""
    )
    access = StoreAccess(
        name="files",
        reach=lambda: nullcontext(server),
        requests=[upload],
        clients=[LoginSource(SETTINGS)],
    )
    return S3Reader(access)


def test_objects_are_rows_and_a_missing_bucket_is_never_empty():
    """The login is the application's, and other buckets of a shared server are left alone."""
    with servers.s3() as server:
        session = boto3.Session("a", "b", region_name="us-east-1")
        with closing(session.client("s3", endpoint_url="http://{}:{}".format(*server))) as s3:
            s3.put_object(Bucket="backup", Key="video", Body=b"whole")
            reader = open_reader(server, "backup")
            s3.put_object(Bucket="backup", Key="video", Body=b"")
            s3.create_bucket(Bucket="foreign")
            s3.put_object(Bucket="foreign", Key="a", Body=b"")
        (change,) = reader.changes()
        assert (change.table, change.key) == ("backup", "video")
        assert (change.before["size"], change.after["size"]) == ("5", "0")
        assert reader.login == StoreLogin("uploader", "its-secret")
        with pytest.raises(StoreError, match="files cannot be read.*NoSuchBucket"):
            open_reader(server, "missing")
