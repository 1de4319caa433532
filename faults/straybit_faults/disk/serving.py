"""The loop of an agent: one request, and one reply, in each line."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import TypeVar

import msgspec

from straybit_faults.disk.protocol import DiskError, DiskReply

T = TypeVar("T")


def serve(decoder: msgspec.json.Decoder[T], perform: Callable[[T], object]) -> None:
    """Answer each request on standard input."""
    for line in sys.stdin.buffer:
        try:
            reply = DiskReply(perform(decoder.decode(line)))
        except DiskError as error:
            reply = DiskReply(refusal=str(error))
        except OSError as error:
            reply = DiskReply(failure=str(error))
        sys.stdout.buffer.write(msgspec.json.encode(reply) + b"\n")
        sys.stdout.buffer.flush()
