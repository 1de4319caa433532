"""The survey of Elasticsearch and OpenSearch."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.elasticsearch.settings import DURABILITY, REPLICAS, users_indices
from straybit.stores.surveyor import (
    ReplicaSurveyor,
    Setting,
)

_Json = Mapping[str, Any]


@dataclass
class ElasticsearchSurveyor(ReplicaSurveyor):
    """A node without a copy of the `own_index` shows its documents, too."""

    get: Callable[[str], _Json]
    indices: Callable[[], _Json]
    own_index: str

    @cached_property
    def _node(self) -> _Json:
        (node,) = self.get("_nodes/_local/settings,plugins?flat_settings")["nodes"].values()
        return dict(node)

    def version(self) -> str:
        """See Surveyor."""
        return str(self._node["version"])

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        for index in self.get(
            f"{self.own_index}/_settings?flat_settings&ignore_unavailable=true"
        ).values():
            yield DURABILITY, _durability_in(index["settings"])
            yield REPLICAS, index["settings"][REPLICAS]
        has_plugin = any(one["name"] == "opensearch-security" for one in self._node["plugins"])
        is_disabled = self._node["settings"].get("plugins.security.disabled") == "true"
        yield "opensearch-security", "on" if has_plugin and not is_disabled else "off"

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        for name, settings in users_indices(self.indices()).items():
            copies = 1 + int(settings[REPLICAS])
            yield Dataset(
                "index", name, copies=copies, settings={DURABILITY: _durability_in(settings)}
            )


def _durability_in(settings: Mapping[str, str]) -> str:
    return settings.get(DURABILITY, "request").lower()
