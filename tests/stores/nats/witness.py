"""Reads the copy of a NATS server from the blocks of its streams."""

from .._live.witness import messages_in


def read(node):
    return messages_in(node.files("/data", "*/streams/straybit_*/msgs/*.blk"))
