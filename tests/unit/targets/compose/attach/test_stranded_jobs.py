"""The wait for the job of a run that a closed connection has failed."""

import pytest
from captures import capture_of
from sqs_calls import json_request

from straybit.targets.compose.attach.stranded_jobs import time_until_redelivery


@pytest.mark.parametrize(("timeout_s", "wait_s"), [(25, 15), (4, 0), (120, 110), (121, 0)])
def test_the_wait_is_the_rest_of_the_brokers_timeout(timeout_s, wait_s):
    """A timeout that has passed, or that is above the limit, is not awaited."""
    poll = json_request(b"ReceiveMessage", b', "VisibilityTimeout": %d' % timeout_s)
    assert time_until_redelivery(capture_of(poll).messages, failed_ago_s=10) == wait_s


def test_there_is_no_wait_without_a_consumer():
    """Other traffic names no timeout."""
    messages = capture_of(json_request(b"SendMessage")).messages
    assert time_until_redelivery(messages, failed_ago_s=0) == 0
