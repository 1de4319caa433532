"""What the mixed workload's S3 client makes of unusual replies. Real servers send the others."""

from contextlib import closing
from io import BytesIO

import pytest
from botocore.awsrequest import AWSResponse
from urllib3 import HTTPResponse

from straybit.chaos.workload.mixed.clients import Kind
from straybit.chaos.workload.mixed.s3_client import ETags, S3KeyClient
from straybit.chaos.workload.recorder import RefusedError, UnmetError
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
    """A plain OSError is an unknown result, and no error is taken for an absent key."""

    def answer(request):
        raw = HTTPResponse(BytesIO(body), preload_content=False)
        return AWSResponse(request.url, status, {}, raw)

    etags = ETags()
    etags.add(b"old", "tag")
    address = S3Address("http://127.0.0.1:1", None, None, answer, verifies=True)
    client = S3KeyClient(address, "bucket", timeout_s=1, etags=etags)
    with closing(client), pytest.raises(error) as raised:
        send(client)
    assert raised.type is error
