"""Replaces the replies to stand-in requests by errors, for the toxic `server_error`.

It comes before all other stages, so observers and wires see what the caller sees:
its own request, and the error.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from straybit_faults.toxics import Next

MAX_AWAITED = 4_096
"""Maximum number of stand-ins on one connection whose reply has not come."""


class AwaitedReply(NamedTuple):
    """A reply that matches `pattern` becomes `error`; `on_replaced` then writes the receipt.

    With `hang_up`, the error is the last thing that the caller gets.
    """

    pattern: re.Pattern[bytes]
    error: bytes
    on_replaced: Callable[[], object]
    hang_up: Callable[[], None] | None = None


class ErrorInserter:
    """The first stage of the replies on one connection.

    It holds nothing back. A reply that two reads split passes unchanged, and gets no receipt.
    """

    next: Next

    def __init__(self) -> None:
        self.awaited: deque[AwaitedReply] = deque(maxlen=MAX_AWAITED)

    def push(self, data: bytes | bytearray | memoryview) -> None:
        """Pass bytes on, with the awaited replies replaced."""
        changed, done = bytearray(), 0
        while self.awaited and (match := self.awaited[0].pattern.search(data, done)):
            reply = self.awaited.popleft()
            reply.on_replaced()
            changed += data[done : match.start()]
            changed += reply.error
            if reply.hang_up is not None:
                self.awaited.clear()
                self.next.push(memoryview(changed))
                reply.hang_up()
                return
            done = match.end()
        self.next.push(memoryview(changed + data[done:]) if done else data)

    def end(self) -> None:
        """Pass on the end of the stream."""
        self.next.end()
