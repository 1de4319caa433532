"""The settings of Kafka's driver, and the topic that follows from them. No I/O."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, ClassVar, Literal, Self

import msgspec

from straybit.stores.broker import MAX_COPIES
from straybit.stores.settings import DEFAULT, StoreSettings

_Positive = Annotated[int, msgspec.Meta(ge=1, le=32_767)]

_KEEP_EVERYTHING = {
    "cleanup.policy": "delete",
    "compression.type": "producer",
    "retention.bytes": "-1",
    "retention.ms": "-1",
}


class KafkaSettings(StoreSettings, frozen=True, kw_only=True):
    """`acks` is for the producer, and the next three are for the topic. To Kafka, -1 means all.

    Without a SASL `mechanism`, the driver takes the first with which the password works.
    """

    acks: Literal["all", -1, 1] = "all"
    replication_factor: _Positive | None = None
    min_insync_replicas: _Positive | Literal["default"] | None = None
    flush_messages: Annotated[int, msgspec.Meta(ge=1)] | Literal["default"] = "default"
    user: str = ""
    password: str = ""
    mechanism: str = ""

    default_port = 9092
    durability: ClassVar[Mapping[str, str]] = {
        "acks": "or 1, which lets the leader acknowledge alone",
        "replication_factor": "or another number of brokers that keep the topic",
        "min_insync_replicas": "or another number of copies that `acks: all` needs",
        "flush_messages": "or 1, which syncs each message to disk",
    }

    def for_nodes(self, count: int) -> Self:
        """See StoreSettings. A topic with several copies takes writes without one of them."""
        copies = self.replication_factor or min(count, MAX_COPIES)
        in_sync = self.min_insync_replicas or (copies + 1) // 2
        return msgspec.structs.replace(self, replication_factor=copies, min_insync_replicas=in_sync)

    def topic_configs(self) -> dict[str, str]:
        """Return what a topic does not inherit from the brokers."""
        chosen = {
            "min.insync.replicas": self.min_insync_replicas,
            "flush.messages": self.flush_messages,
        }
        own = {name: str(value) for name, value in chosen.items() if value not in (DEFAULT, None)}
        return _KEEP_EVERYTHING | own
