"""How the check of an S3 endpoint judges a missing object."""

from unittest.mock import Mock

import pytest

from straybit.chaos.workload.s3_clients import Reply
from straybit.search.systems import s3


@pytest.mark.parametrize("upload", [Reply(True), Reply(False, 400, "BadDigest")])
def test_a_missing_object_is_wrong_if_its_upload_was_acknowledged(monkeypatch, upload):
    """The 404 never counts as a detection."""
    client = Mock(put=lambda *_: upload, get=lambda *_: Reply(False, 404, "NoSuchKey"))
    monkeypatch.setattr(s3, "BucketClient", lambda *_: client)
    endpoint = s3.Endpoint(Mock(seed=0), ("127.0.0.1", 0), client, "box", ["key"])
    list(endpoint.drive("none:s3"))
    (answer,) = endpoint.reread()
    assert (bool(answer.wrong), answer.noticed_by) == (upload.ok, "")
