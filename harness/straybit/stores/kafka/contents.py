"""Read a broker's copy of a user's topic. This joins no group, and commits nothing."""

from __future__ import annotations

from typing import NamedTuple

from kafka.record import MemoryRecords

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import ServerError
from straybit.stores.kafka import requests
from straybit.stores.kafka.channel import Channel
from straybit.stores.own_data.contents import (
    EXPIRING,
    IMMUTABLE,
    Contents,
    Item,
    MissingDatasetError,
    Parts,
    Sample,
    digest_of,
)

PAGE_BYTES = 65_536
_CLEANUP = "cleanup.policy"


def read_topic(channel: Channel, dataset: Dataset, sample: Sample, *, broker_id: int) -> Parts:
    """Read the first page of each partition. Each broker compacts at times of its own."""
    topic = dataset.name
    if not (placements := requests.describe_partitions(channel, topic)):
        raise MissingDatasetError
    policy = requests.topic_configs(channel, [topic], [_CLEANUP]).get(topic, {}).get(_CLEANUP)
    count = max(1, sample.max_items // len(placements)) if policy == "delete" else 0
    parts = {}
    for partition, placement in placements.items():
        if placement.leader is None:
            raise ServerError(f"its partition {partition} has no leader")
        if broker_id in placement.replicas:
            parts[str(partition)] = _Copy(channel, topic, partition).read(sample, count)
    return parts


class _Copy(NamedTuple):
    channel: Channel
    topic: str
    partition: int

    def read(self, sample: Sample, count: int) -> Contents:
        start = requests.first_offset(self.channel, self.topic, partition=self.partition)
        found, end = self._page(start, start + count)
        wanted = sample.keys.setdefault(str(self.partition), sorted(found))
        items = {}
        for offset in wanted:
            if start <= offset < end and offset not in found:  # a page ends with its segment
                found |= self._page(offset, wanted[-1] + 1)[0]
            if offset < start:
                items[offset] = EXPIRING
            elif offset in found:
                items[offset] = found[offset]
        return Contents(items=items, is_sample=len(items) < end - start, end=end)

    def _page(self, start: int, stop: int) -> tuple[dict[int, Item], int]:
        """A message gets the digest of its batch, which may be compressed in any way."""
        data, end = requests.fetch(
            self.channel, self.topic, offset=start, partition=self.partition, max_bytes=PAGE_BYTES
        )
        items: dict[int, Item] = {}
        position = 0
        for batch in MemoryRecords(data):
            covered = data[position + batch.ATTRIBUTES_OFFSET : position + batch.size_in_bytes]
            position += batch.size_in_bytes
            last = batch.base_offset + batch.last_offset_delta
            offsets = range(max(start, batch.base_offset), min(stop, last + 1))
            items |= dict.fromkeys(offsets, Item(digest_of(covered), IMMUTABLE))
        return items, end
