"""Which requests count as rejected because of their digest."""

import pytest

from straybit_nodes.balancer.relay import Account


@pytest.mark.parametrize(
    ("checksum", "status", "code", "rejected"),
    [
        ("content-md5", 400, "BadDigest", True),
        ("x-amz-content-sha256", 400, "XAmzContentSHA256Mismatch", True),
        ("content-md5", 400, "InvalidRequest", False),
        ("content-md5", 200, "", False),
        ("", 400, "BadDigest", False),
        ("", 503, "", False),
    ],
)
def test_a_digest_that_was_refused_counts(checksum, status, code, rejected):
    """A request counts as rejected only if it has a digest and got a 400 with an integrity code."""
    assert Account(status=status, checksum=checksum, code=code).rejected == rejected
