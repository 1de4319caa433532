"""Pull messages from a consumer of JetStream.

The library's own `fetch` starts a task for each message, which is too slow for a whole log.
"""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress

from nats.aio.client import Client
from nats.aio.msg import Msg

from straybit.chaos.workload.connections.broker import Message, Position

GRACE_S = 1.0
"""How long to wait for the server's word that a pull has expired. Without a leader, none comes."""


class Puller:
    """A message that comes too late for one pull is returned by the next."""

    def __init__(self, client: Client, stream: str, consumer: str) -> None:
        self._client = client
        self._subject = f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}"
        self._inbox = client.new_inbox()
        self._deliveries: list[Msg] = []
        self._wanted = 0
        self._has_ended = asyncio.Event()

    async def open(self) -> None:
        """Subscribe to the deliveries."""
        self._subscription = await self._client.subscribe(self._inbox, cb=self._take)

    async def close(self) -> None:
        """Unsubscribe."""
        await self._subscription.unsubscribe()

    async def pull(self, count: int, timeout_s: float) -> list[Msg]:
        """Return as soon as there are `count` messages, or else those that have come in time."""
        self._wanted = count
        self._has_ended.clear()
        request = json.dumps({"batch": count, "expires": round(timeout_s * 1e9)})
        await self._client.publish(self._subject, request.encode(), reply=self._inbox)
        with suppress(TimeoutError):
            await asyncio.wait_for(self._has_ended.wait(), timeout_s + GRACE_S)
        deliveries, self._deliveries = self._deliveries, []
        return deliveries

    async def _take(self, message: Msg) -> None:
        is_status = not message.reply
        if not is_status:
            self._deliveries.append(message)
        if is_status or len(self._deliveries) >= self._wanted:
            self._has_ended.set()


def message_in(delivery: Msg) -> Message:
    """Return a delivery with its place in the stream."""
    return Message(delivery.data, Position(0, delivery.metadata.sequence.stream))
