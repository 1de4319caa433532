"""Run synchronous code on virtual time.

One task runs at a time, and the event loop runs while all of them wait.
A scenario is plain synchronous code.
On threads it would run in an order that the operating system chooses;
as a greenlet it runs until it waits, and only the loop's queue decides what runs next.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine, Iterable
from contextvars import Context
from functools import partial
from threading import get_native_id
from typing import Any, TypeVar

from greenlet import getcurrent, greenlet

from straybit.backends.virtual.loop import VirtualLoop

T = TypeVar("T")
U = TypeVar("U")


class Tasks:
    """The synchronous tasks of `loop`. All of them run in the first thread that waits."""

    def __init__(self, loop: VirtualLoop) -> None:
        self.loop = loop
        self._thread: int | None = None
        self._hub: greenlet | None = None

    def pause(self, seconds: float) -> None:
        """Suspend the running task for this many virtual seconds."""
        self._check_thread()
        self.loop.call_later(max(0.0, seconds), self._resume, getcurrent())
        self._switch_to_loop()

    def wait(self, future: asyncio.Future[Any], within_s: float | None = None) -> None:
        """Suspend the running task until `future` is done, or `within_s` virtual seconds pass."""
        self._check_thread()
        current = getcurrent()

        def wake(_: object) -> None:
            self.loop.call_soon(self._resume, current)

        future.add_done_callback(wake, context=Context())
        timer = None if within_s is None else self.loop.call_later(within_s, wake, None)
        self._switch_to_loop()
        future.remove_done_callback(wake)
        if timer is not None:
            timer.cancel()

    def run(
        self,
        work: Coroutine[Any, Any, T],
        *,
        context: Context | None = None,
        within_s: float | None = None,
    ) -> T:
        """Run a coroutine on the loop and wait for it, as a task with that context.

        Raises TimeoutError.
        """
        task = self.loop.create_task(work, context=context)
        self.wait(task, within_s)
        if not task.done():
            task.cancel()
            raise TimeoutError
        return task.result()

    def spawn(self, work: Callable[[], None]) -> None:
        """Start `work` as a new task."""
        self.loop.call_soon(self._resume, greenlet(work, self._get_hub()))

    def _check_thread(self) -> None:
        # Not `get_ident`, because gevent gives each greenlet its own ident.
        self._thread = self._thread or get_native_id()
        if get_native_id() != self._thread:
            raise RuntimeError(
                "virtual time has one thread; use run.together(...) instead of starting another"
            )

    def _resume(self, task: greenlet) -> None:
        """Resume a task. Hide the running loop from it, so that it can start its own."""
        asyncio._set_running_loop(None)
        try:
            task.switch()
        finally:
            asyncio._set_running_loop(self.loop)

    def _get_hub(self) -> greenlet:
        """Return the greenlet that runs the loop.

        Create a new one if the previous one died of an exception.
        """
        if self._hub is None or self._hub.dead:
            self._hub = greenlet(self.loop.run_forever)
        return self._hub

    def _switch_to_loop(self) -> None:
        """Switch to the loop.

        Afterwards, restore the task's own running loop, such as that of an async test.
        """
        own_loop = asyncio._get_running_loop()
        try:
            self._get_hub().switch()
        finally:
            asyncio._set_running_loop(own_loop)


class VirtualEvent:
    """An event that tasks can wait for."""

    def __init__(self, tasks: Tasks) -> None:
        self._tasks = tasks
        self._future: asyncio.Future[None] = tasks.loop.create_future()

    def set(self) -> None:
        """See pacer.Signal."""
        if not self._future.done():
            self._future.set_result(None)

    def wait(self, timeout: float) -> bool:
        """See pacer.Signal."""
        self._tasks.wait(self._future, timeout)
        return self._future.done()


class VirtualWorkers:
    """Runs work in at most `size` tasks."""

    def __init__(self, tasks: Tasks, size: int) -> None:
        self._tasks = tasks
        self._size = size
        self._running = 0
        self._queue: deque[Callable[[], object]] = deque()
        self._idle: asyncio.Future[None] | None = None

    def submit(self, work: Callable[[], object]) -> None:
        """See pacer.WorkerPool."""
        self._queue.append(work)
        if self._running < self._size:
            self._running += 1
            self._tasks.spawn(self._work)

    def each(self, work: Callable[[T], U], items: Iterable[T]) -> list[U]:
        """See pacer.WorkerPool."""
        results: dict[int, U] = {}
        errors: dict[int, Exception] = {}

        def run_item(number: int, item: T) -> None:
            try:
                results[number] = work(item)
            except Exception as error:
                errors[number] = error

        workers = VirtualWorkers(self._tasks, self._size)
        for number, item in enumerate(items):
            workers.submit(partial(run_item, number, item))
        workers.close()
        if errors:
            raise errors[min(errors)]
        return [results[number] for number in sorted(results)]

    def close(self) -> None:
        """Wait until all work has finished."""
        if self._running:
            self._idle = self._tasks.loop.create_future()
            self._tasks.wait(self._idle)

    def _work(self) -> None:
        while self._queue:
            work = self._queue.popleft()
            work()
        self._running -= 1
        if not self._running and self._idle is not None:
            self._idle.set_result(None)
            self._idle = None
