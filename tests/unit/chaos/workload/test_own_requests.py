"""The judgement of a test's own S3 requests."""

from unittest.mock import Mock

import pytest

from straybit.chaos.workload.s3_clients import Reply, S3Request, S3Route
from straybit.chaos.workload.tap import MAX_UNANSWERED, not_the_tests_own

PUT = S3Request("PUT", "box", "key", b"19.99")
GET = S3Request("GET", "box", "key")
OK = Reply(True)
RIGHT = Reply(True, body=b"19.99")
CHANGED = Reply(True, body=b"99.99")
MISSING = Reply(False, 404, "NoSuchKey")
REJECTED = Reply(False, 400, "BadDigest")


def send(requests, request, reply, link="test:a", **options):
    requests.send(request, lambda: reply, link=link, now=lambda: 0.0, **options)
    return requests.answers[-1]


@pytest.mark.parametrize(
    ("earlier", "read", "is_wrong"),
    [
        ([(PUT, OK)], RIGHT, False),
        ([(PUT, OK)], CHANGED, True),
        ([(PUT, OK)], MISSING, True),
        ([(GET, MISSING), (PUT, REJECTED)], CHANGED, True),
        ([(PUT, REJECTED)], CHANGED, False),
        ([(GET, MISSING)], CHANGED, False),
        ([(PUT, OK), (S3Request("DELETE", "box", "key"), OK)], MISSING, False),
        ([(PUT, OK), (S3Request("DELETE", "box"), OK)], MISSING, False),
        ([(PUT, OK), (S3Request("PUT", "box", "key", None), OK)], CHANGED, False),
    ],
)
def test_a_read_is_judged_only_if_the_content_is_known(earlier, read, is_wrong):
    """An object may be older than the test, come from a file, or be gone with its bucket."""
    requests = OwnRequests()
    for request, reply in earlier:
        send(requests, request, reply)
    assert bool(send(requests, GET, read).wrong) == is_wrong


@pytest.mark.parametrize("options", [{"link": "test:b"}, {"may_lag": True}])
def test_a_read_that_may_lag_must_still_have_the_right_bytes(options):
    """Another endpoint may be another store, and a node that was cut off may be behind."""
    requests = OwnRequests()
    send(requests, PUT, OK)
    assert not send(requests, GET, MISSING, **options).wrong
    assert send(requests, GET, CHANGED, **options).wrong


def test_a_write_during_a_read_does_not_make_it_wrong():
    """A read is judged as of its beginning."""
    requests = OwnRequests()
    send(requests, PUT, OK)

    def read_slowly():
        send(requests, S3Request("PUT", "box", "key", b"20.00"), OK)
        return RIGHT

    requests.send(GET, read_slowly, link="test:a", now=lambda: 0.0)
    assert not requests.answers[-1].wrong


def test_a_server_error_is_no_detection():
    """It counts like a request without an answer."""
    answer = send(OwnRequests(), PUT, Reply(False, 500, "InternalError"))
    assert (answer.lost, answer.noticed_by) == (True, "")


def test_a_probe_may_replace_an_object():
    """Its request is not kept, and the test's older value is no longer expected."""
    requests = OwnRequests()
    send(requests, PUT, OK)
    with not_the_tests_own():
        send(requests, S3Request("PUT", "box", "key", b"99.99"), OK)
    assert len(requests.answers) == 1
    assert not send(requests, GET, CHANGED).wrong


def test_reading_back_meets_every_replica():
    """Only the last of three has the wrong bytes."""
    requests = OwnRequests()
    s3 = Mock(get=Mock(side_effect=[RIGHT, RIGHT, CHANGED]))
    requests.routes = {"a": S3Route("test:a", lambda: s3, read_count=3)}
    send(requests, PUT, OK)
    (answer,) = requests.reread([PUT.path])
    assert answer.wrong


def test_reading_back_gives_up_on_a_silent_endpoint():
    """Each further read would wait for its timeout."""
    requests = OwnRequests()
    requests.routes = {"a": S3Route("test:a", lambda: Mock(get=lambda *_: Reply(False, 0)))}
    paths = [send(requests, S3Request("PUT", "box", key, b""), OK).about for key in "abcdef"]
    assert len(list(requests.reread(paths))) == MAX_UNANSWERED
