"""An event loop on real sockets whose clock does not depend on the speed of the machine."""

import asyncio
import selectors

DELIVERY_S = 0.02
"""How long the kernel gets to deliver what was sent on loopback, before the clock moves."""


class _SkippingSelector(selectors.DefaultSelector):
    now = 0.0

    def select(self, timeout=None):
        if not timeout:
            return super().select(timeout)
        ready = super().select(DELIVERY_S)
        if not ready:
            self.now += timeout
        return ready


class IdleSkippingLoop(asyncio.SelectorEventLoop):
    """Its clock stands still while anything can run, and then jumps to the next timer.

    Both ends of each connection must belong to the loop.
    """

    def __init__(self):
        self._clock = _SkippingSelector()
        super().__init__(self._clock)

    def time(self):
        return self._clock.now


def run_on_own_clock(coroutine):
    """Like `asyncio.run`, but on an `IdleSkippingLoop`."""
    with asyncio.Runner(loop_factory=IdleSkippingLoop) as runner:
        return runner.run(coroutine)
