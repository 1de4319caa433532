"""The survey of NATS JetStream."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from nats.js import api

from straybit.chaos.history.survey import Dataset
from straybit.stores.surveyor import (
    OWN_PREFIX,
    Surveyor,
)

MAX_STREAMS = 2048
"""How many are searched for the weakest. The server sends 256 at a time."""


@dataclass
class NatsSurveyor(Surveyor):
    """A server tells its settings only to the system's account; see `in_config` in its facts."""

    greeting: Callable[[], Mapping[str, Any]]
    streams_from: Callable[[int], Sequence[api.StreamInfo]]

    def version(self) -> str:
        """See Surveyor."""
        return str(self.greeting()["version"])

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor. The server's own streams, as for MQTT, begin with a dollar sign."""
        offset = 0
        while offset < MAX_STREAMS and (page := self.streams_from(offset)):
            offset += len(page)
            for config in (stream.config for stream in page):
                if config.name and not config.name.startswith((OWN_PREFIX, "$")):
                    volatility = "is in memory" if config.storage == api.StorageType.MEMORY else ""
                    yield Dataset("stream", config.name, volatility, config.num_replicas)

    def new_dataset(self) -> Dataset:
        """See Surveyor. No setting of the server changes this."""
        return Dataset("stream", "", copies=1)
