"""The settings of Kafka's driver, and the topic that follows from them. No I/O."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Annotated, ClassVar, Literal, Self

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.stores.broker import MAX_COPIES
from straybit.stores.settings import DEFAULT, Choice, StoreSettings

_Positive = Annotated[int, msgspec.Meta(ge=1, le=32_767)]

_NO_FLUSH = Choice(DEFAULT, -math.inf)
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
    replication_factor: _Positive | Literal["auto"] | None = None
    min_insync_replicas: _Positive | Literal["default", "auto"] | None = None
    flush_messages: Annotated[int, msgspec.Meta(ge=1)] | Literal["default", "auto"] = "default"
    user: str = ""
    password: str = ""
    mechanism: str = ""

    default_port = 9092
    durability: ClassVar[Mapping[str, str]] = {
        "acks": "or 1, which lets the leader acknowledge alone",
        "replication_factor": "or the number of brokers that keep the topic",
        "min_insync_replicas": "or the number of replicas that `acks: all` needs",
        "flush_messages": "or default, or 1, which syncs each message to disk",
    }
    followers = ("replication_factor", "min_insync_replicas", "flush_messages")

    def copy_from(self, dataset: Dataset) -> dict[str, Choice]:
        """See StoreSettings. A topic that needs more copies than it has takes no `acks=all`."""
        copies = dataset.copies or 1
        own_copies = self.replication_factor if isinstance(self.replication_factor, int) else copies
        in_sync = min(copies, own_copies, int(dataset.settings.get("min.insync.replicas", 1)))
        flush = dataset.settings.get("flush.messages", "")
        is_limited = flush.isdecimal()
        return {
            "replication_factor": Choice(copies, copies),
            "min_insync_replicas": Choice(in_sync, in_sync),
            "flush_messages": Choice(int(flush), -int(flush)) if is_limited else _NO_FLUSH,
        }

    def for_nodes(self, count: int) -> Self:
        """See StoreSettings. A topic with several copies takes writes without one of them."""
        copies = self.replication_factor or min(count, MAX_COPIES)
        if copies == "auto":
            return self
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
