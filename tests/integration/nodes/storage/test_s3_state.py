"""What a test leaves in a bucket, as `straybit check --state s3://...` reads it."""

import pytest

from straybit.engine.state.facts import StateError, differences, expect
from straybit.engine.state.sources import source_of


def test_objects_with_their_types_and_metadata(lone, monkeypatch):
    """A flip in the metadata is detected, like one in the body."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "any")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "any")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "us-east-1")
    client = lone.s3()
    client.create_bucket(Bucket="photos")
    client.put_object(
        Bucket="photos",
        Key="2008/a",
        Body=b"x",
        Metadata={"colour": "red"},
        ContentType="image/png",
    )
    read = source_of(f"s3://photos/2008/?endpoint={lone.url}")
    before = expect([read(), read()])
    assert before.facts["2008/a: colour"] == "red"
    assert before.facts["2008/a: ContentType"] == "image/png"
    client.put_object(
        Bucket="photos",
        Key="2008/a",
        Body=b"y",
        Metadata={"colour": "rgd"},
        ContentType="image/png",
    )
    assert [words.partition(" is ")[0] for words in differences(before, read())] == [
        "2008/a: ETag",
        "2008/a: colour",
    ]
    client.close()
    with pytest.raises(StateError, match="NoSuchBucket"):
        source_of(f"s3://other/?endpoint={lone.url}")()
