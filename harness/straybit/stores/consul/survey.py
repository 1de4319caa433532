"""The survey of Consul."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.surveyor import (
    OWN_PREFIX,
    ReplicaSurveyor,
    Setting,
)


@dataclass
class ConsulSurveyor(ReplicaSurveyor):
    """All keys have the same durability, so they are one dataset."""

    get: Callable[[str], Any]

    @cached_property
    def _agent(self) -> Mapping[str, Any]:
        return dict(self.get("agent/self"))

    def version(self) -> str:
        """See Surveyor."""
        return str(self._agent["Config"]["Version"])

    def upstream(self) -> str:
        """See Surveyor."""
        return str(self._agent["Stats"]["consul"]["leader_addr"]).rpartition(":")[0]

    def settings(self) -> Iterator[Setting]:
        """See Surveyor. Version 1.12 has moved those of TLS."""
        config = self._agent["DebugConfig"]
        yield "verify_outgoing", config.get("TLS", {}).get("InternalRPC", config)["VerifyOutgoing"]

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        if not all(key.startswith(OWN_PREFIX) for key in self.get("kv/?keys&separator=/&stale")):
            yield Dataset("key space", "/")
