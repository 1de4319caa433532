"""Sends requests to several replicas at once, with deadlines.

If some fail or are slow, others are asked.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar

from straybit_nodes.storage.errors import S3Error

T = TypeVar("T")

LEGS = 0.85
"""Share of the client's deadline for all replica requests, without data;
less than the balancer's share of 0.95.
"""
HEDGE = 0.3
"""Share of the client's deadline after which a read asks another holder
in addition to one that has not answered.
"""
RATE = 2 * 1024 * 1024
"""Bytes per second for which a deadline is extended:
boto3 sends ten parts of a large object at the same time.
"""


class Gathering:
    """The pending calls of one coordinator, each limited to its share of `deadline_s`."""

    def __init__(self, deadline_s: float) -> None:
        self._legs_s = LEGS * deadline_s
        self._hedge_s = HEDGE * deadline_s
        self.tasks: set[asyncio.Task[object]] = set()
        """The calls in progress."""

    async def wait_idle(self) -> None:
        """Wait until no call is in progress."""
        while self.tasks:
            await asyncio.wait(set(self.tasks))

    async def first(
        self,
        calls: Sequence[Callable[[], Awaitable[T]]],
        need: int,
        *,
        all_at_once: bool = False,
        size: int = 0,
    ) -> list[T]:
        """Return the first `need` answers to `calls`.

        For each call that fails or is slow, another one is started.
        Calls that are no longer needed are not cancelled.
        """
        waiting = list(calls)
        pending: set[asyncio.Task[T]] = set()
        answers: list[T] = []
        wanted = len(calls) if all_at_once else need
        try:
            async with asyncio.timeout(self._legs_s + size / RATE):
                while len(answers) < need:
                    while waiting and len(pending) + len(answers) < wanted:
                        pending.add(self._begin(waiting.pop(0), size))
                    if len(pending) + len(answers) < need:
                        raise S3Error(
                            "ServiceUnavailable", "Too few replicas answered; please try again."
                        )
                    done, pending = await asyncio.wait(
                        pending,
                        timeout=self._hedge_s if waiting else None,
                        return_when=asyncio.FIRST_COMPLETED,
                    )
                    answers += [task.result() for task in done if not _has_failed(task)]
                    wanted += 0 if done else 1
        except TimeoutError:
            raise S3Error(
                "ServiceUnavailable", "Too few replicas answered in time; please try again."
            ) from None
        return answers

    async def all(self, calls: Sequence[Callable[[], Awaitable[T]]], size: int = 0) -> list[T]:
        """Return all answers that arrive before the deadline."""
        tasks = [self._begin(call, size) for call in calls]
        await asyncio.wait(tasks)
        return [task.result() for task in tasks if not _has_failed(task)]

    def _begin(self, call: Callable[[], Awaitable[T]], size: int) -> asyncio.Task[T]:
        task = asyncio.ensure_future(self.await_in_time(call(), size))
        self.tasks.add(task)
        task.add_done_callback(self._on_done)
        return task

    def _on_done(self, task: asyncio.Task[T]) -> None:
        self.tasks.discard(task)
        if not task.cancelled():
            # retrieved so that asyncio does not report the exception of an abandoned request
            task.exception()

    async def await_in_time(self, call: Awaitable[T], size: int) -> T:
        """Return the answer to one call that transfers about `size` bytes. Raises TimeoutError."""
        async with asyncio.timeout(self._legs_s + size / RATE):
            return await call


def _has_failed(task: asyncio.Task[T]) -> bool:
    """Return whether a replica failed. Raises any other exception."""
    error = task.exception()
    if error is not None and not isinstance(error, OSError):
        raise error
    return error is not None
