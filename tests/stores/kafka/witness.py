"""Reads the copy of a Kafka broker from its segments."""

from .._live.witness import messages_in


def read(node):
    return messages_in(node.files("/var/lib/kafka/data", "*/straybit_*/*.log"))
