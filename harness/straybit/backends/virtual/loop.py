"""An event loop on virtual time, and the processes that run on it.

Theory of operation.
The clock advances only when no call is ready to run. It then jumps to the next scheduled call.
Calls due at the same time are made in the order in which they were scheduled,
and nothing else affects the order.
So two runs of a program on this loop do the same things in the same order.

Each start of a service is a `Process`.
Tasks and callbacks inherit their context, so they belong to the process that scheduled them.
The calls of a paused process wait until it resumes, and those of a killed process are dropped.
"""

from __future__ import annotations

import asyncio
import itertools
import logging
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context, ContextVar, copy_context
from heapq import heappop, heappush
from math import inf
from typing import Any, Protocol, TypeVar, TypeVarTuple, Unpack

import msgspec
from greenlet import greenlet

T = TypeVar("T")
Ts = TypeVarTuple("Ts")
ProtocolFactory = Callable[[], asyncio.BaseProtocol]
Connected = tuple[asyncio.Transport, asyncio.BaseProtocol]

_LOG = logging.getLogger("asyncio")


class DeadlockError(RuntimeError):
    """Every task is waiting, and no call is scheduled."""


class Process:
    """One start of a service, whose code runs in `context`.

    `paused` corresponds to SIGSTOP, and `ended` to SIGKILL.
    `held` has the calls that became due while it was paused.
    """

    def __init__(self) -> None:
        self.paused = False
        self.ended = False
        self.held: list[ScheduledCall] = []
        self.context = Context()
        self.context.run(PROCESS.set, self)


PROCESS: ContextVar[Process | None] = ContextVar("process", default=None)
"""The process that the running code belongs to; None for the harness."""


class Network(Protocol):
    """The network between the programs on a loop."""

    async def connect(self, factory: ProtocolFactory, host: str, port: int) -> Connected:
        """Return a new connection. Raises OSError."""

    def listen(self, factory: ProtocolFactory, host: str, port: int) -> object:
        """Accept connections from now on. Raises OSError when the address is taken."""


class ScheduledCall(msgspec.Struct, eq=False):
    """A callback that is scheduled for a virtual time.

    It acts as an asyncio.TimerHandle, but is faster to create.
    """

    at: float
    callback: Callable[..., object] | None
    args: tuple[Any, ...]
    context: Context

    def cancel(self) -> None:
        """See asyncio.Handle."""
        self.callback = None
        self.args = ()

    def cancelled(self) -> bool:
        """See asyncio.Handle."""
        return self.callback is None

    def when(self) -> float:
        """See asyncio.TimerHandle."""
        return self.at


class VirtualLoop(asyncio.AbstractEventLoop):
    """The part of an event loop that servers and clients need.

    Set `network` before they connect or listen.
    """

    network: Network

    def __init__(self) -> None:
        self._now = 0.0
        self._soon: deque[ScheduledCall] = deque()
        self._later: list[tuple[float, int, ScheduledCall]] = []
        self._sequence = itertools.count()
        self._abandoned_tasks: set[asyncio.Task[Any]] = set()

    # Time

    def time(self) -> float:
        """Return the virtual time in seconds."""
        return self._now

    def call_soon(  # type: ignore[override]  # see ScheduledCall
        self, callback: Callable[[Unpack[Ts]], object], *args: *Ts, context: Context | None = None
    ) -> ScheduledCall:
        """See asyncio."""
        if context is None:
            context = copy_context()
        call = ScheduledCall(self._now, callback, args, context)
        self._soon.append(call)
        return call

    def call_later(  # type: ignore[override]  # see ScheduledCall
        self,
        delay: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> ScheduledCall:
        """See asyncio."""
        return self.call_at(self._now + delay, callback, *args, context=context)

    def call_at(  # type: ignore[override]  # see ScheduledCall
        self,
        when: float,
        callback: Callable[[Unpack[Ts]], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> ScheduledCall:
        """See asyncio."""
        if context is None:
            context = copy_context()
        call = ScheduledCall(when, callback, args, context)
        heappush(self._later, (when, next(self._sequence), call))
        return call

    def run_forever(self) -> None:
        """Run all scheduled calls in order. Raises DeadlockError when none is left."""
        asyncio._set_running_loop(self)
        try:
            self.run_until(inf)
        finally:
            asyncio._set_running_loop(None)
        raise DeadlockError("every task waits for something, and nothing is left to happen")

    def run_until(self, deadline: float) -> bool:
        """Run the calls that are due by `deadline`. Return True if no calls remain scheduled.

        The clock stops at the last call that was made.
        """
        soon = self._soon
        later = self._later
        while soon or later:
            if soon:
                call = soon.popleft()
            else:
                due, _, call = later[0]
                if due > deadline and call.callback is not None:
                    return False
                heappop(later)
            callback = call.callback
            if callback is None:
                continue
            if call.at > self._now:  # noqa: PLR1730 - max() is slow
                self._now = call.at
            process = call.context.get(PROCESS)
            if process is None or not (process.paused or process.ended):
                try:
                    call.context.run(callback, *call.args)
                except Exception as error:
                    self.call_exception_handler(
                        {"message": f"Exception in callback {callback!r}", "exception": error}
                    )
            elif not process.ended:
                process.held.append(call)
        return True

    # Processes

    def unpause(self, process: Process) -> None:
        """Resume a paused process, and run the calls that it missed."""
        process.paused = False
        self._soon.extend(process.held)
        process.held.clear()

    def kill(self, process: Process) -> None:
        """Kill a process.

        Keep references to its tasks, because garbage collection would run their `finally` blocks.
        """
        process.ended = True
        process.held.clear()
        self._abandoned_tasks |= asyncio.all_tasks(self)

    # Methods that asyncio calls

    def create_future(self) -> asyncio.Future[Any]:
        """See asyncio."""
        return asyncio.Future(loop=self)

    def create_task(  # type: ignore[override]  # typeshed has a generator here, which no task has had since 3.12
        self,
        coro: Coroutine[Any, Any, T],
        *,
        name: str | None = None,
        context: Context | None = None,
    ) -> asyncio.Task[T]:
        """See asyncio."""
        return asyncio.Task(coro, loop=self, name=name, context=context)

    def run_in_executor(
        self, executor: object, func: Callable[[Unpack[Ts]], T], *args: *Ts
    ) -> asyncio.Future[T]:
        """Run `func` in a greenlet instead of a thread, so that it can wait on virtual time."""
        future: asyncio.Future[T] = self.create_future()

        def work() -> None:
            try:
                future.set_result(func(*args))
            except Exception as error:  # also InvalidStateError, if the caller has stopped waiting
                if not future.cancelled():
                    future.set_exception(error)

        greenlet(work).switch()
        return future

    async def create_connection(  # type: ignore[override]  # without the options that no program here uses
        self, protocol_factory: ProtocolFactory, host: str, port: int, **_: object
    ) -> Connected:
        """See asyncio."""
        return await self.network.connect(protocol_factory, host, port)

    async def create_server(  # type: ignore[override]  # as above; the server has only what nodes use
        self, protocol_factory: ProtocolFactory, host: str, port: int, **_: object
    ) -> object:
        """See asyncio."""
        return self.network.listen(protocol_factory, host, port)

    def remove_reader(self, fd: object) -> bool:
        """Do nothing: no file is ever read here."""
        return False

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """See asyncio."""
        _LOG.error(context["message"], exc_info=context.get("exception"))

    def get_debug(self) -> bool:
        """See asyncio."""
        return False

    def is_running(self) -> bool:
        """See asyncio."""
        return True

    def is_closed(self) -> bool:
        """See asyncio."""
        return False
