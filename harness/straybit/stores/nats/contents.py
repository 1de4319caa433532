"""Read a user's stream in NATS, on its leader.

Only a consumer can read another copy, and that would change which messages some streams keep.
"""

from __future__ import annotations

import asyncio

from nats.js import JetStreamContext, api
from nats.js.errors import NotFoundError

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import ServerError
from straybit.stores.own_data.contents import (
    EXPIRING,
    IMMUTABLE,
    MAX_SINGLE_READS,
    UNSHARDED,
    Contents,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    digest_of,
)

_AT_ONCE = 20


async def read_stream(
    jetstream: JetStreamContext, dataset: Dataset, sample: Sample, *, server: str
) -> Parts:
    """Read the messages that were the last ones at the first read."""
    try:
        info = await jetstream.stream_info(dataset.name)
    except NotFoundError:
        raise MissingDatasetError from None
    state, group = info.state, info.cluster
    if group and group.name and not group.leader:
        raise ServerError("it has no leader")
    if group and group.name and group.leader != server:
        return {}

    first = max(1, state.first_seq, state.last_seq + 1 - min(sample.max_items, MAX_SINGLE_READS))
    numbers = sample.keys.setdefault(UNSHARDED, range(first, state.last_seq + 1))
    has_retention = _has_retention(info.config)
    items = {}

    async def read(number: int) -> None:
        try:
            message = await jetstream.get_msg(dataset.name, number)
            items[number] = Item(digest_of(message.data or b""), IMMUTABLE)
        except NotFoundError:
            if has_retention and number <= state.last_seq:
                items[number] = EXPIRING

    for start in range(0, len(numbers), _AT_ONCE):
        await asyncio.gather(*map(read, numbers[start : start + _AT_ONCE]))
    contents = Contents(
        items=items,
        is_sample=len(numbers) < state.messages,
        size=None if has_retention else state.messages,
        end=state.last_seq,
        is_volatile=bool(dataset.volatility) and dataset.copies == 1,
    )
    return {UNSHARDED: contents}


def _has_retention(config: api.StreamConfig) -> bool:
    limits = config.max_age, config.max_msgs, config.max_bytes, config.max_msgs_per_subject
    has_limit = any((limit or 0) > 0 for limit in limits)
    has_ttls = getattr(config, "allow_msg_ttl", False)  # older libraries lack it
    return has_limit or bool(has_ttls) or config.retention != api.RetentionPolicy.LIMITS
