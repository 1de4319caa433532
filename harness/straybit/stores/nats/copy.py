"""Read the copy of a stream that one NATS server has.

No request chooses a server. But a consumer without replicas is placed on any one of the stream's
servers, names it, and reads its copy. So this creates consumers until one is in the right place.
"""

from __future__ import annotations

from nats.aio.client import Client
from nats.js import JetStreamContext, api

from straybit.chaos.workload.connections.broker import LogPage
from straybit.stores.nats.pull import Puller, message_in

MAX_PLACEMENTS = 60
PAGE_SIZE = 5_000
PULL_TIMEOUT_S = 2.0
LIFETIME_S = 15.0
"""The server removes a reader that was left behind after this long."""


async def read_copy(client: Client, topic: str, server: str, start: int) -> LogPage:
    """Return a page from the sequence number `start` on."""
    jetstream = client.jetstream()
    reader = await _place_reader(jetstream, topic, server, start)
    puller = Puller(client, topic, reader.name)
    await puller.open()
    pending = reader.num_pending or 0
    received = await puller.pull(min(pending, PAGE_SIZE), PULL_TIMEOUT_S) if pending else []

    after = await jetstream.consumer_info(topic, reader.name)
    await puller.close()
    await jetstream.delete_consumer(topic, reader.name)
    numbers = [message.metadata.sequence.consumer for message in received]
    if numbers != list(range(1, len(received) + 1)) or not _is_on(after, server):
        raise OSError("the reading of its replica was interrupted")
    has_all_sent = after.delivered is not None and after.delivered.consumer_seq == len(received)
    is_last = len(received) >= pending or (has_all_sent and not after.num_pending)
    return LogPage(list(map(message_in, received)), is_last)


async def _place_reader(
    jetstream: JetStreamContext, topic: str, server: str, start: int
) -> api.ConsumerInfo:
    config = api.ConsumerConfig(
        deliver_policy=api.DeliverPolicy.BY_START_SEQUENCE,
        opt_start_seq=start,
        ack_policy=api.AckPolicy.NONE,
        inactive_threshold=LIFETIME_S,
        num_replicas=1,
        mem_storage=True,
    )
    for _ in range(MAX_PLACEMENTS):
        reader = await jetstream.add_consumer(topic, config)
        if _is_on(reader, server):
            return reader
        await jetstream.delete_consumer(topic, reader.name)
    raise OSError("no reader was placed on this server")


def _is_on(consumer: api.ConsumerInfo, server: str) -> bool:
    return consumer.cluster is None or consumer.cluster.leader == server
