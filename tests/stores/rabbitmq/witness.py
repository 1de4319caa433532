"""Reads a RabbitMQ node's write-ahead log, which keeps even consumed messages until a restart."""

from .._live.witness import messages_in


def read(node):
    return messages_in(node.files("/var/lib/rabbitmq/mnesia", "*/quorum/*.wal"))
