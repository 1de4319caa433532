"""Calls that four clients made to a real broker, Kafka 4.4.0.

The clients were confluent-kafka 2.16, kafka-python 3.0, aiokafka 0.15 and Java's of 4.4.
Every record has the price 19.99. The topic `orders` has two partitions.
confluent-kafka wrote one record with each compression, whose name is its key.
"""

import json
from base64 import b64decode
from pathlib import Path

CALLS = {
    client: {
        name: (b">" + b64decode(up), b"<" + b64decode(down)) for name, (up, down) in calls.items()
    }
    for client, calls in json.loads(Path(__file__).with_suffix(".json").read_bytes()).items()
}
"""A request and its reply in the form of `talks.heard`, by client and API."""
