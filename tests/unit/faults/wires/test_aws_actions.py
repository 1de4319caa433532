"""The calls of SQS and its like are named after their actions."""

import pytest
from captures import capture_of
from sqs_calls import JOB, NO_JOB_IN_XML, json_request, query_request, replies
from talks import sides

from straybit.engine.capture.candidates import Candidate, planned_flips_of
from straybit.engine.capture.message_names import former_name
from straybit.testing import check_wire
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.identity import matches
from straybit_faults.wire import Direction
from straybit_faults.wires.http1 import WIRE

each_protocol = pytest.mark.parametrize("request_for", [json_request, query_request])


@each_protocol
@pytest.mark.parametrize(
    ("action", "kind"),
    [("SendMessage", "publish"), ("ReceiveMessage", "fetch"), ("DeleteMessage", "acknowledge")],
)
def test_a_call_has_the_name_and_the_operation_of_its_action(request_for, action, kind):
    """Its resource is the queue."""
    request, reply = capture_of(request_for(action.encode()), replies(JOB)[0]).messages
    assert request.identity == reply.identity == f"POST /#{action}"
    assert (request.operation.kind, request.operation.resource) == (kind, "orders")
    assert not WIRE.open().up.skim(request.data)


def test_an_applications_own_form_keeps_its_name():
    """Only a form with a signature of AWS has an action."""
    request = query_request(b"Save").replace(b"AWS4-HMAC-SHA256", b"Basic")
    assert capture_of(request).messages[0].identity == "POST /"


@pytest.mark.parametrize(
    ("body", "is_empty"),
    [
        (JOB, False),
        (b"{}", True),
        (b'{"Messages": []}', True),
        (NO_JOB_IN_XML, True),
        (b"?" * 1_024, False),
    ],
    ids=range(5),
)
def test_a_reply_without_a_job_is_empty(body, is_empty):
    """That holds however its body is delimited, and if it arrives byte by byte."""
    for reply in replies(body):
        pieces = [b"<%c" % byte for byte in reply[1:]]
        assert capture_of(json_request(b"ReceiveMessage"), *pieces).messages[1].is_empty == is_empty


@each_protocol
def test_any_cut_gives_the_same_messages(request_for):
    """Damaged messages do not crash the parser either."""
    receive = request_for(b"ReceiveMessage")
    check_wire(WIRE, *sides(receive, replies(b"{}")[1], receive, replies(JOB)[0]))


@pytest.mark.parametrize(
    ("sent", "timeout_s"),
    [
        (json_request(b"ReceiveMessage"), 30),
        (json_request(b"ReceiveMessage", b', "VisibilityTimeout": 4'), 4),
        (json_request(b"CreateQueue", b', "Attributes": {"VisibilityTimeout": "90"}'), 90),
        (query_request(b"ChangeMessageVisibility", b"&VisibilityTimeout=60"), 60),
        (json_request(b"SendMessage"), None),
    ],
    ids=range(5),
)
def test_jobs_come_again_after_the_visibility_timeout(sent, timeout_s):
    """Without one, the default of SQS applies."""
    assert WIRE.about.redelivery_s(capture_of(sent).messages[0]) == timeout_s


def test_a_call_answers_to_its_former_name():
    """An earlier flip id counts the calls of all actions."""
    messages = capture_of(json_request(b"SendMessage"), json_request(b"DeleteMessage")).messages
    assert former_name(messages[0]) == "POST /"
    assert matches("POST /", messages[0].identity)
    assert not matches("GET order", "GET order#x")

    targets = [
        Candidate(test="test", sent=message, kind=message.identity, ordinal=0, values=())
        for message in messages
    ]
    aim = FieldAim("request", 1, "body", (130,), identity="POST /")
    flip = Flip(Link.parse("web:server"), Direction.UP, aim)
    assert [planned.flip for planned in planned_flips_of(flip, targets)] == [flip]
