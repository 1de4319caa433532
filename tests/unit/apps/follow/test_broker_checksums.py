"""The checksums of Kafka and SQS are witnesses, whatever a consumer calls its refusal."""

import hashlib
import json

import pytest
from captures import capture_of
from kafka_calls import CALLS
from sqs_calls import json_request, replies

from straybit.apps.follow.route.places import find_places
from straybit.apps.follow.route.witnesses import find_witnesses

BODY = '{"price": 19.99}'
JOB = {"ReceiptHandle": "a", "Body": BODY, "MD5OfBody": hashlib.md5(BODY.encode()).hexdigest()}
RECEIVED = json_request(b"ReceiveMessage"), replies(json.dumps({"Messages": [JOB]}).encode())[0]


@pytest.mark.parametrize(
    ("talk", "path"),
    [(CALLS["aiokafka"]["Produce"], "crc1"), (RECEIVED, "body/Messages.MD5OfBody")],
)
def test_a_brokers_checksum_is_a_witness(talk, path):
    """The value is compressed in Kafka's batch, and escaped in SQS's reply."""
    runs = [capture_of(*talk) for _ in range(3)]
    (place,) = find_places("19.99", runs)
    assert [witness.path for witness in find_witnesses(place, runs, "bad job")] == [path]
