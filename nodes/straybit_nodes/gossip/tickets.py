"""The client side of places: request one from a gossip member, wait for it, and release it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from straybit_nodes.gossip.messages import Denied, Granted, Message, PlaceMessage, Reason, Release

_NUMBER_MAX = 0xFFFFFFFF


class Tickets:
    """The requests of one node.

    `send` is called with each message to the gossip member that grants them.
    """

    def __init__(self, send: Callable[[Message], None]) -> None:
        self._send = send
        self._number = 0
        self._waiting: dict[int, asyncio.Future[int]] = {}

    @asynccontextmanager
    async def place(self, peer: str) -> AsyncIterator[int]:
        """Hold a place for talking to the member `peer`, and yield its address.

        The place is released at the end, and also if the wait for it is cancelled.
        Raises ConnectionError if the place is denied.
        """
        number = self._number = self._number % _NUMBER_MAX + 1
        answer = self._waiting[number] = asyncio.get_running_loop().create_future()
        self._send(PlaceMessage(number, peer))
        try:
            yield await answer
        finally:
            del self._waiting[number]
            if not answer.done() or answer.cancelled() or answer.exception() is None:
                self._send(Release(number))

    def take_answer(self, message: Message) -> None:
        """Complete or fail the request that `message` answers; ignore any other message."""
        match message:
            case Granted(number, address) if (
                number in self._waiting and not self._waiting[number].done()
            ):
                self._waiting[number].set_result(address)
            case Denied(number, reason) if number in self._waiting:
                words = (
                    Reason(reason).name.lower() if reason in list(Reason) else f"reason {reason}"
                )
                _fail(self._waiting[number], f"the gossip node gave no slot: {words}")

    def deny_all(self, why: str) -> None:
        """Fail all requests."""
        for answer in self._waiting.values():
            _fail(answer, why)


def _fail(answer: asyncio.Future[int], why: str) -> None:
    if not answer.done():
        answer.set_exception(ConnectionError(why))
