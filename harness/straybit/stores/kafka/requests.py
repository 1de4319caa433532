"""The requests of Kafka's driver, in versions that all brokers since 2.4 have.

Each function raises the library's exception for an error code. A group has the name of its topic.
Redpanda may lack any later version of Produce and ListOffsets.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from kafka import errors
from kafka.protocol.admin import (
    CreateTopicsRequest,
    DeleteGroupsRequest,
    DeleteTopicsRequest,
    DescribeConfigsRequest,
    DescribeGroupsRequest,
    ListGroupsRequest,
)
from kafka.protocol.consumer import FetchRequest, ListOffsetsRequest, OffsetFetchRequest
from kafka.protocol.metadata import FindCoordinatorRequest, MetadataRequest
from kafka.protocol.producer import ProduceRequest

from straybit.stores.kafka.channel import Channel
from straybit.stores.kafka.records import PARTITION

PAGE_BYTES = 1 << 20

_TOPIC_RESOURCE, _BROKER_RESOURCE = 2, 4
_CONSUMER, _ANY_REPLICA = -1, -2
_LATEST, _EARLIEST = -1, -2


class Placement(NamedTuple):
    """The brokers of a partition, by id."""

    leader: int | None
    replicas: Sequence[int]
    in_sync: Sequence[int]


class ClusterView(NamedTuple):
    """What one broker believes. `hosts` has the advertised host of each live broker, by id."""

    cluster_id: str
    hosts: Mapping[int, str]
    placement: Placement | None


def describe_cluster(channel: Channel, topic: str | None = None) -> ClusterView:
    """Return the brokers, and the placement of a topic if it exists."""
    topics = [MetadataRequest.MetadataRequestTopic(name=topic)] if topic else []
    request = MetadataRequest(version=7, topics=topics, allow_auto_topic_creation=False)
    response = channel.ask(request)
    placement = None
    for entry in response.topics:
        with suppress(errors.UnknownTopicOrPartitionError):
            _check(entry.error_code)
            (partition,) = entry.partitions
            placement = _placement_of(partition)
    hosts = {broker.node_id: broker.host for broker in response.brokers}
    return ClusterView(response.cluster_id, hosts, placement)


def describe_partitions(channel: Channel, topic: str) -> dict[int, Placement]:
    """Return those of any topic, or none if it does not exist."""
    topics = [MetadataRequest.MetadataRequestTopic(name=topic)]
    request = MetadataRequest(version=7, topics=topics, allow_auto_topic_creation=False)
    (entry,) = channel.ask(request).topics
    with suppress(errors.UnknownTopicOrPartitionError):
        _check(entry.error_code)
    return {one.partition_index: _placement_of(one) for one in entry.partitions}


def _placement_of(partition: Any) -> Placement:  # noqa: ANN401 - the library has no types
    leader = partition.leader_id if partition.leader_id >= 0 else None
    return Placement(leader, partition.replica_nodes, partition.isr_nodes)


def default_copies(channel: Channel, broker_id: int) -> int:
    """Return the replication factor of a topic that chooses none."""
    resource = DescribeConfigsRequest.DescribeConfigsResource(
        resource_type=_BROKER_RESOURCE,
        resource_name=str(broker_id),
        configuration_keys=["default.replication.factor"],
    )
    (result,) = channel.ask(DescribeConfigsRequest(version=2, resources=[resource])).results
    _check(result.error_code)
    return int(result.configs[0].value)


def find_own_id(channel: Channel, ids: Collection[int]) -> int | None:
    """Return which of these brokers answers. Each describes only its own configuration."""
    resources = [
        DescribeConfigsRequest.DescribeConfigsResource(
            resource_type=_BROKER_RESOURCE, resource_name=str(id_), configuration_keys=["broker.id"]
        )
        for id_ in ids
    ]
    for result in channel.ask(DescribeConfigsRequest(version=2, resources=resources)).results:
        with suppress(errors.InvalidRequestError):
            _check(result.error_code)
            return int(result.resource_name)
    return None


def count_copies(channel: Channel) -> dict[str, int]:
    """Return the fewest replicas of any partition, for each topic that the login may see."""
    request = MetadataRequest(version=7, topics=None, allow_auto_topic_creation=False)
    return {
        topic.name: min(len(partition.replica_nodes) for partition in topic.partitions)
        for topic in channel.ask(request).topics
        if topic.partitions
    }


def topic_configs(
    channel: Channel, topics: Collection[str], names: Sequence[str]
) -> dict[str, dict[str, str]]:
    """Return some settings in force for each of these topics that still exists."""
    resources = [
        DescribeConfigsRequest.DescribeConfigsResource(
            resource_type=_TOPIC_RESOURCE, resource_name=topic, configuration_keys=list(names)
        )
        for topic in topics
    ]
    configs = {}
    for result in channel.ask(DescribeConfigsRequest(version=2, resources=resources)).results:
        with suppress(errors.UnknownTopicOrPartitionError):
            _check(result.error_code)
            configs[result.resource_name] = {one.name: one.value for one in result.configs}
    return configs


def create_topic(
    channel: Channel, topic: str, *, copies: int, configs: Mapping[str, str], timeout_ms: int
) -> None:
    """Ask the controller for a topic with one partition, unless it exists."""
    creatable = CreateTopicsRequest.CreatableTopic
    pairs = [creatable.CreatableTopicConfig(name=name, value=configs[name]) for name in configs]
    entry = creatable(
        name=topic, num_partitions=1, replication_factor=copies, assignments=[], configs=pairs
    )
    request = CreateTopicsRequest(version=4, topics=[entry], timeout_ms=timeout_ms)
    (result,) = channel.ask(request).topics
    with suppress(errors.TopicAlreadyExistsError):
        _check(result.error_code, result.error_message)


def delete_topic(channel: Channel, topic: str, *, timeout_ms: int) -> None:
    """Ask the controller to delete a topic, if it exists."""
    request = DeleteTopicsRequest(version=3, topic_names=[topic], timeout_ms=timeout_ms)
    with suppress(errors.UnknownTopicOrPartitionError):
        _check(channel.ask(request).responses[0].error_code)


def produce(channel: Channel, topic: str, *, batch: bytes, acks: int, timeout_ms: int) -> int:
    """Append a batch, and return its first offset."""
    partition = ProduceRequest.TopicProduceData.PartitionProduceData(index=PARTITION, records=batch)
    entry = ProduceRequest.TopicProduceData(name=topic, partition_data=[partition])
    request = ProduceRequest(version=7, acks=acks, timeout_ms=timeout_ms, topic_data=[entry])
    (result,) = channel.ask(request).responses[0].partition_responses
    _check(result.error_code)
    return int(result.base_offset)


def fetch(
    channel: Channel,
    topic: str,
    *,
    offset: int,
    partition: int = PARTITION,
    max_bytes: int = PAGE_BYTES,
) -> tuple[bytes, int]:
    """Return batches and the high watermark. A follower answers from its own copy (KIP-392)."""
    wanted = FetchRequest.FetchTopic.FetchPartition(
        partition=partition, fetch_offset=offset, partition_max_bytes=max_bytes
    )
    entry = FetchRequest.FetchTopic(topic=topic, partitions=[wanted])
    response = channel.ask(FetchRequest(version=11, replica_id=_CONSUMER, topics=[entry]))
    _check(response.error_code)
    if not response.responses:
        raise OSError("a quota of the broker delays the read")
    (result,) = response.responses[0].partitions
    _check(result.error_code)
    return bytes(result.records or b""), result.high_watermark


def first_offset(channel: Channel, topic: str, *, partition: int = PARTITION) -> int:
    """Return where the copy of any replica begins."""
    return _list_offset(
        channel, topic, timestamp=_EARLIEST, replica_id=_ANY_REPLICA, partition=partition
    )


def end_offset(channel: Channel, topic: str) -> int:
    """Return the leader's high watermark. A new leader fails until that is current (KIP-207)."""
    return _list_offset(channel, topic, timestamp=_LATEST, replica_id=_CONSUMER)


def _list_offset(
    channel: Channel, topic: str, *, timestamp: int, replica_id: int, partition: int = PARTITION
) -> int:
    wanted = ListOffsetsRequest.ListOffsetsTopic.ListOffsetsPartition(
        partition_index=partition, timestamp=timestamp
    )
    entry = ListOffsetsRequest.ListOffsetsTopic(name=topic, partitions=[wanted])
    request = ListOffsetsRequest(version=4, replica_id=replica_id, topics=[entry])
    (result,) = channel.ask(request).topics[0].partitions
    _check(result.error_code)
    return int(result.offset)


def find_coordinator(channel: Channel, topic: str) -> int:
    """Return the broker that coordinates the group."""
    response = channel.ask(FindCoordinatorRequest(version=2, key=topic))
    if response.error_code == errors.CoordinatorNotAvailableError.errno:
        raise OSError(
            "no broker coordinates the consumer group; "
            "check offsets.topic.replication.factor if that lasts"
        )
    _check(response.error_code)
    return int(response.node_id)


def committed_offset(channel: Channel, topic: str) -> int:
    """Ask the coordinator where the group would resume."""
    entry = OffsetFetchRequest.OffsetFetchRequestTopic(name=topic, partition_indexes=[PARTITION])
    response = channel.ask(OffsetFetchRequest(version=5, group_id=topic, topics=[entry]))
    _check(response.error_code)
    (result,) = response.topics[0].partitions
    _check(result.error_code)
    return max(0, int(result.committed_offset))


def groups_on(channel: Channel, prefix: str) -> list[str]:
    """Return the groups of this coordinator with a member that names a topic with this prefix."""
    listing = channel.ask(ListGroupsRequest(version=2))
    _check(listing.error_code)
    names = [group.group_id for group in listing.groups]
    groups = channel.ask(DescribeGroupsRequest(version=2, groups=names)).groups
    return [
        group.group_id
        for group in groups
        if any(prefix.encode() in bytes(member.member_metadata) for member in group.members)
    ]


def delete_group(channel: Channel, topic: str) -> None:
    """Ask the coordinator to delete the group. One that has a dead member expires by itself."""
    request = DeleteGroupsRequest(version=1, groups_names=[topic])
    with suppress(errors.GroupIdNotFoundError, errors.NonEmptyGroupError):
        _check(channel.ask(request).results[0].error_code)


def _check(code: int, message: str | None = None) -> None:
    if code:
        error_type = errors.for_code(code)
        raise error_type(message) if message else error_type()
