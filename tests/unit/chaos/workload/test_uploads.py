"""Uploads without a fault, and reading back through other endpoints."""

from unittest.mock import Mock

import pytest

from straybit.chaos.workload.generators import UploadKind
from straybit.chaos.workload.s3_clients import Reply


def answering(reply):
    return Mock(put=lambda *_: reply, get=lambda *_: reply)


@pytest.mark.parametrize(
    ("status", "code", "is_left_out"),
    [
        (501, "NotImplemented", True),
        (413, "413", True),
        (400, "EntityTooLarge", True),
        (403, "AccessDenied", True),
        (429, "SlowDown", False),
        (400, "BadDigest", False),
        (501, "BadDigest", False),
        (500, "InternalError", False),
    ],
)
def test_a_refused_kind_is_left_out_or_a_failure(status, code, is_left_out):
    """A checksum error about an unchanged upload is never excused."""
    uploads = Uploads({"test:a": answering(Reply(False, status, code))}, "box", prefix="t", seed=0)
    failure = uploads.rehearse("key", UploadKind.LARGE)
    if is_left_out:
        assert not failure
        assert uploads.describe_left_out() == [f"no large upload was tested: test:a answers {code}"]
    else:
        assert failure == f"an unchanged large upload on test:a failed: {status} {code}"


def test_only_changed_bytes_count_at_another_endpoint():
    """It may lead to a store that lacks the object, or refuses the request."""
    others = {
        "test:b": answering(Reply(False, 404, "NoSuchBucket")),
        "test:c": answering(Reply(False, 403, "AccessDenied")),
        "test:d": answering(Reply(True, body=b"changed")),
    }
    uploads = Uploads({"test:a": answering(Reply(True))}, "box", prefix="t", seed=0, others=others)
    uploads.write("key")
    assert [answer.link for answer in uploads.reread()] == ["test:a", "test:d"]
