"""The survey of Kafka."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass

from straybit.chaos.history.survey import Dataset
from straybit.stores.kafka import requests
from straybit.stores.kafka.channel import Channel
from straybit.stores.surveyor import (
    MAX_DATASETS,
    OWN_PREFIX,
    Setting,
    Surveyor,
)

_SETTINGS = ("flush.messages", "min.insync.replicas", "unclean.leader.election.enable")
_NEVER = str(2**63 - 1)
_INTERNAL_PREFIX = "_"
"""That of Kafka's own topics, and by convention of those of its tools."""


@dataclass
class KafkaSurveyor(Surveyor):
    """No request tells a broker's version."""

    request: Callable[[], AbstractContextManager[Channel]]
    own_topic: str | None
    own_id: Callable[[], int]

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        if self.own_topic is not None:
            yield from self._settings_of([self.own_topic]).get(self.own_topic, {}).items()

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        with self.request() as channel:
            copies = requests.count_copies(channel)
        topics = [name for name in copies if not name.startswith((_INTERNAL_PREFIX, OWN_PREFIX))]
        weakest = sorted(topics, key=copies.__getitem__)[: MAX_DATASETS + 1]
        for name, settings in self._settings_of(weakest).items():
            yield Dataset("topic", name, copies=copies[name], settings=settings)

    def new_dataset(self) -> Dataset:
        """See Surveyor."""
        with self.request() as channel:
            return Dataset("topic", "", copies=requests.default_copies(channel, self.own_id()))

    def _settings_of(self, topics: Sequence[str]) -> dict[str, dict[str, str]]:
        with self.request() as channel:
            by_topic = requests.topic_configs(channel, topics, _SETTINGS)
        for settings in by_topic.values():
            if settings.get("flush.messages") == _NEVER:
                settings["flush.messages"] = "unlimited"
        return by_topic
