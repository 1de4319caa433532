"""Requests to stop: handle SIGTERM and SIGHUP on the command line
in the same orderly way as Ctrl-C.
"""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType

STOP_SIGNALS = (signal.SIGTERM, signal.SIGHUP)
TWICE_S = 1.0
"""`timeout` signals its command and then the whole group.

Signals within this time count as one request.
"""


class Terminated(KeyboardInterrupt):
    """The process was told to stop.

    Being a KeyboardInterrupt, this triggers the same cleanup as Ctrl-C.
    """

    def __init__(self, number: int) -> None:
        super().__init__(signal.Signals(number).name)
        self.number = number


@contextmanager
def raise_on_termination() -> Iterator[list[Terminated]]:
    """Raise Terminated in the main thread on SIGTERM and SIGHUP during the block.

    Ignored signals stay ignored.
    Yields the list of exceptions raised so far, because not every later error is chained to them.
    """
    received_at = -TWICE_S
    raised: list[Terminated] = []

    def handle(number: int, _: FrameType | None) -> None:
        nonlocal received_at
        before, received_at = received_at, time.monotonic()
        if received_at - before >= TWICE_S:
            raised.append(Terminated(number))
            raise raised[-1]

    with ExitStack() as handlers:
        for number in STOP_SIGNALS if threading.current_thread() is threading.main_thread() else ():
            if signal.getsignal(number) is signal.SIG_DFL:
                handlers.callback(signal.signal, number, signal.SIG_DFL)
                signal.signal(number, handle)
        yield raised


def interruption(error: BaseException) -> KeyboardInterrupt | None:
    """Return the interrupt that led to `error`, if there was one.

    Terminated takes precedence over Ctrl-C.
    """
    found = [each for each in chain(error) if isinstance(each, KeyboardInterrupt)]
    return next(
        (each for each in found if isinstance(each, Terminated)), found[0] if found else None
    )


def chain(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and all errors that it is chained to,
    even if `from None` hides them from the traceback.
    """
    seen: dict[int, BaseException] = {}
    pending: list[BaseException | None] = [error]
    while pending:
        each = pending.pop()
        if each is not None and id(each) not in seen:
            seen[id(each)] = each
            pending += [each.__context__, each.__cause__]
            yield each
