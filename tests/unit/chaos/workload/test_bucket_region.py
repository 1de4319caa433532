"""The region in the request that creates a bucket."""

import re
from contextlib import closing
from unittest.mock import Mock

import pytest
from botocore.awsrequest import AWSResponse

from straybit.chaos.workload.s3_clients import S3


@pytest.mark.parametrize(
    ("region", "constraints"), [(None, []), ("us-east-1", []), ("eu-west-1", [b"eu-west-1"])]
)
def test_a_bucket_is_created_in_the_region(region, constraints):
    """Only us-east-1 has no constraint."""
    bodies = []

    def answer(request):
        bodies.append(request.body or b"")
        return AWSResponse(request.url, 200, {}, Mock(stream=lambda: [b""]))

    with closing(S3("http://127.0.0.1", region=region, answer=answer)) as client:
        assert client.create_bucket("bucket").status == 200
    assert re.findall(rb"<LocationConstraint>(.*?)<", bodies[0]) == constraints
