"""The survey of etcd."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.surveyor import (
    OWN_PREFIX,
    ReplicaSurveyor,
    Setting,
)

OTHER_KEYS = (("\0", OWN_PREFIX), (f"{OWN_PREFIX}~", "\0"))
"""The ranges before and after straybit's keys. As an end, the byte 0 means the last key."""


@dataclass
class EtcdSurveyor(ReplicaSurveyor):
    """All keys have the same durability, so they are one dataset."""

    ask: Callable[[str, object], Any]

    def version(self) -> str:
        """See Surveyor."""
        return str(self.ask("/version", None)["etcdserver"])

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        listing = self.ask("/v3/cluster/member/list", {})
        for member in listing["members"]:
            if member["ID"] == listing["header"]["member_id"]:
                yield "peerURLs", ",".join(member["peerURLs"])

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        for bounds in OTHER_KEYS:
            first, end = (b64encode(bound.encode()).decode() for bound in bounds)
            request = {"key": first, "range_end": end, "count_only": True, "serializable": True}
            if self.ask("/v3/kv/range", request).get("count"):
                yield Dataset("key space", "/")
                return
