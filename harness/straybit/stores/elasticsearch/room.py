"""What straybit's index could join or fill in Elasticsearch or OpenSearch."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Any

from straybit.chaos.workload.connections.limits import Limit
from straybit.stores.listeners import Listener

_DISK = "cluster.routing.allocation.disk"
_FLOOD_STAGE = f"{_DISK}.watermark.flood_stage"
_SIZE = re.compile(r"([\d.]+)\s*([kmgtp]?)b?")
_Json = Mapping[str, Any]


def find_aliases(index: str, *, simulated: _Json, legacy: _Json) -> Iterator[Listener]:
    """Yield the aliases that templates give a new index. A composable one hides all legacy ones.

    `simulated` is the reply of `_simulate_index`, and `legacy` that of `_template`.
    """
    templates = [simulated["template"]] if simulated.get("template") else []
    for template in () if templates else legacy.values():
        if any(fnmatchcase(index, pattern) for pattern in template.get("index_patterns", ())):
            templates.append(template)
    for template in templates:
        for alias in template.get("aliases", ()):
            effect = (
                f"an index template would add straybit's index to the alias {alias}, "
                "whose searches would find its documents, and whose writes could fail"
            )
            yield Listener(alias, effect, "Narrow the `index_patterns` of that template")


def find_flood_stage(cluster: _Json, disk: _Json) -> Iterator[Limit]:
    """Yield the watermark at which every index on a node becomes read-only.

    `cluster` has the flat settings of the cluster, and `disk` the statistics of the node's disks.
    """
    settings: dict[str, str] = {}
    for level in ("defaults", "persistent", "transient"):
        settings |= cluster.get(level, {})
    if _FLOOD_STAGE not in settings or settings.get(f"{_DISK}.threshold_enabled") == "false":
        return
    total, free = disk["total_in_bytes"], disk["available_in_bytes"]
    yield Limit(_FLOOD_STAGE, total - _required_free(settings, total), total - free)


def _required_free(settings: Mapping[str, str], total: int) -> int:
    """A watermark is a used share, as in `95%` or `0.95`, or a free size, as in `1gb`."""
    watermark = settings[_FLOOD_STAGE]
    if watermark[-1].isalpha():
        return _parse_size(watermark)
    share = float(watermark[:-1]) / 100 if watermark.endswith("%") else float(watermark)
    required = round(total * (1 - share))
    headroom = settings.get(f"{_FLOOD_STAGE}.max_headroom", "-1")
    return required if headroom.startswith("-") else min(required, _parse_size(headroom))


def _parse_size(text: str) -> int:
    if (match := _SIZE.fullmatch(text.lower())) is None:
        raise OSError(f"its disk watermark has the unknown size {text}")
    exponent = ("", "k", "m", "g", "t", "p").index(match[2])
    return round(float(match[1]) * (1 << 10 * exponent))
