"""The judgement of a test's own S3 requests."""

import itertools
from unittest.mock import Mock

import pytest

from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import Status, TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.s3_clients import Reply, S3Request, S3Route
from straybit.chaos.workload.tap import MAX_UNANSWERED, ClientTap, not_the_tests_own
from straybit.chaos.workload.traffic import describe_reply

from ..conftest import receipt_of
from ..histories import flip_period

PUT = S3Request("PUT", "box", "key", b"19.99")
GET = S3Request("GET", "box", "key")
OK = Reply(True)
RIGHT = Reply(True, body=b"19.99")
CHANGED = Reply(True, body=b"99.99")
MISSING = Reply(False, 404, "NoSuchKey")
REJECTED = Reply(False, 400, "BadDigest")


def new_tap(**routes):
    tap = ClientTap(lambda: 0.0)
    tap.routes = routes or {name: S3Route(f"test:{name}", Mock) for name in "ab"}
    return tap


def answers(tap, **facts):
    """Judge the requests so far, as if a fault had changed some message."""
    log = tap.log.operations()
    history = TrialHistory(budgets={}, log=log, faults=[flip_period(receipt_of())], **facts)
    return [judged.answer for judged in all_answers(history)]


def send(tap, request, reply, service="a", **facts):
    tap.send(service, request, lambda: reply)
    return answers(tap, **facts)[-1]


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
    requests = new_tap()
    for request, reply in earlier:
        send(requests, request, reply)
    assert bool(send(requests, GET, read).wrong) == is_wrong


@pytest.mark.parametrize("options", [{"service": "b"}, {"disrupted_at": 0.0}])
def test_a_read_that_may_lag_must_still_have_the_right_bytes(options):
    """Another endpoint may be another store, and a node that was cut off may be behind."""
    requests = new_tap()
    send(requests, PUT, OK)
    assert not send(requests, GET, MISSING, **options).wrong
    assert send(requests, GET, CHANGED, **options).wrong


def test_a_write_during_a_read_does_not_make_it_wrong():
    """A read is judged as of its beginning."""
    requests = new_tap()
    send(requests, PUT, OK)

    def read_slowly():
        send(requests, S3Request("PUT", "box", "key", b"20.00"), OK)
        return RIGHT

    requests.send("a", GET, read_slowly)
    assert [answer.wrong for answer in answers(requests)] == [""] * 3


def test_a_server_error_is_no_detection():
    """It counts like a request without an answer."""
    answer = send(new_tap(), PUT, Reply(False, 500, "InternalError"))
    assert (answer.lost, answer.noticed_by) == (True, "")


def test_a_probe_may_replace_an_object():
    """Its request is not judged, and the test's older value is no longer expected."""
    requests = new_tap()
    send(requests, PUT, OK)
    with not_the_tests_own():
        send(requests, S3Request("PUT", "box", "key", b"99.99"), OK)
    assert len(answers(requests)) == 1
    assert not send(requests, GET, CHANGED).wrong


def test_reading_back_meets_every_replica():
    """Only the last of three has the wrong bytes."""
    requests = new_tap()
    s3 = Mock(get=Mock(side_effect=itertools.cycle([RIGHT, RIGHT, CHANGED])))
    requests.routes = {"a": S3Route("test:a", lambda: s3, read_count=3)}
    send(requests, PUT, OK)
    requests.read_back(TrialStage.RECOVERY)
    _, answer = answers(requests)
    assert answer.wrong


def test_reading_back_gives_up_on_a_silent_endpoint():
    """Each further read would wait for its timeout."""
    requests = new_tap()
    requests.routes = {"a": S3Route("test:a", lambda: Mock(get=lambda *_: Reply(False, 0)))}
    for key in "abcdef":
        send(requests, S3Request("PUT", "box", key, b""), OK)
    requests.read_back(TrialStage.RECOVERY)
    assert sum(answer.lost for answer in answers(requests)) == MAX_UNANSWERED


@pytest.mark.parametrize(
    ("reply", "status"),
    [
        (OK, Status.OK),
        (REJECTED, Status.REFUSED),
        (Reply(False, 500, "InternalError"), Status.UNKNOWN),
        (Reply(False, 0, "ConnectionClosedError"), Status.UNKNOWN),
    ],
)
def test_a_write_is_refused_only_if_it_had_no_effect(reply, status):
    """After a reset or an error of the server, its value may be read."""
    requests = new_tap()
    send(requests, GET, MISSING)
    send(requests, PUT, reply)
    assert requests.log.operations()[-1].status is status
    assert bool(send(requests, GET, RIGHT).wrong) == (status is Status.REFUSED)


@pytest.mark.parametrize(
    ("reply", "error"),
    [
        (Reply(False, 503, "SlowDown"), "503 SlowDown"),
        (Reply(False, 0, "IncompleteReadError"), "the reply was cut short"),
        (Reply(False, 0, "ReadTimeoutError"), ""),
    ],
)
def test_a_request_that_was_not_served_keeps_the_servers_error(reply, error):
    """Only one without an error is said to have got no answer."""
    answer = send(new_tap(), PUT, reply)
    assert (answer.lost, answer.error) == (True, error)


@pytest.mark.parametrize(
    ("reply", "is_silent"),
    [
        (Reply(False, 0, "ReadTimeoutError"), True),
        (Reply(False, 0, "IncompleteReadError"), False),
        (Reply(False, 0, "ResponseParserError", noticed_by="client:parse"), False),
    ],
)
def test_a_probe_tells_a_broken_reply_from_none(reply, is_silent):
    """None of these has a status."""
    assert describe_reply(reply).startswith("no reply") == is_silent
