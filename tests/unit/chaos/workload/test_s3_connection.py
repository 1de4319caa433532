"""What the workloads' connection to S3 makes of unusual replies. Real servers send the others."""

from contextlib import closing
from io import BytesIO

import pytest
from botocore.awsrequest import AWSResponse
from urllib3 import HTTPResponse

from straybit.chaos.workload.connections.connection import Kind, RefusedError, UnmetError
from straybit.chaos.workload.connections.s3 import ETags, S3Connection
from straybit.chaos.workload.s3_clients import S3Address

NO_SUCH_KEY = b"<Error><Code>NoSuchKey</Code></Error>"


def get(client):
    client.get("key")


def put_if(client):
    client.put_if("key", b"new", b"old")


def copy(client):
    with client.staged(Kind.COPY, "key", b"new") as finish:
        finish()


@pytest.mark.parametrize(
    ("send", "status", "body", "error"),
    [
        (put_if, 412, b"", UnmetError),
        (put_if, 404, NO_SUCH_KEY, UnmetError),
        (put_if, 409, b"", RefusedError),
        (put_if, 408, b"", OSError),
        (put_if, 503, b"", OSError),
        (copy, 200, b" <Error><Code>InternalError</Code></Error>", OSError),
        (get, 404, b"404 page not found", RefusedError),
        (lambda client: client.list_sizes("k"), 200, b"<ListBucketResult>", OSError),
    ],
)
def test_only_a_certain_failure_is_a_refusal(send, status, body, error):
    """Any other OSError is an unknown result, and no error is taken for an absent key."""

    def answer(request):
        raw = HTTPResponse(BytesIO(body), preload_content=False)
        return AWSResponse(request.url, status, {}, raw)

    etags = ETags()
    etags.add(b"old", "tag")
    address = S3Address("http://127.0.0.1:1", None, None, answer, verifies=True)
    client = S3Connection(address, "bucket", timeout_s=1, etags=etags)
    with closing(client), pytest.raises(error) as raised:
        send(client)
    for meaning in (RefusedError, UnmetError):
        assert isinstance(raised.value, meaning) == issubclass(error, meaning)
