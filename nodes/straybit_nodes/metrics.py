"""A node's metrics.

Each node has its own instead of the global registry, so that several can run in one process.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily
from prometheus_client.registry import Collector

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"

_COUNTERS = {
    "requests": ("HTTP requests answered, by status.", "code"),
    "detections": ("Faults a defence noticed.", "defence"),
    "quarantined": ("Stored files found damaged and moved aside.",),
    "mended": ("Keys brought to holders that lacked them.",),
    "checksum_requests": ("Requests that carried a digest.",),
    "checksum_rejected": ("Of those, answered 400 with an integrity code.",),
    "checksum_rejected_one_client": ("The most over one connection.",),
    "exchanges": ("Gossip exchanges that ended.", "result"),
    "slot_seconds": ("Seconds that slots were held.", "work"),
    "frames": ("Gossip frames.", "direction", "kind"),
    "failed_talk": ("Talk about failed members.", "kind", "result"),
}
"""The description and labels of each metric.

All are counters; `nodes/README.md` explains them.
"""


class Metrics(Collector):
    """The metrics of a node.

    `totals` has a dictionary for each metric, keyed by the values of its labels.
    """

    def __init__(self) -> None:
        self.totals: dict[str, dict[tuple[str, ...], float]] = {
            name: {} if labels else {(): 0} for name, (_, *labels) in _COUNTERS.items()
        }
        self.update: Callable[[], None] = lambda: None
        """Called before the metrics are read, to copy totals that are kept elsewhere."""

    def count(self, name: str, *labels: str) -> None:
        """Add 1 to a metric. Raises KeyError if there is none of that name."""
        self.totals[name][labels] = self.totals[name].get(labels, 0) + 1

    def text(self) -> bytes:
        """Return all metrics in Prometheus' text format."""
        return generate_latest(self)

    def collect(self) -> Iterator[CounterMetricFamily]:
        """See Collector."""
        self.update()
        for name, (what, *labels) in _COUNTERS.items():
            family = CounterMetricFamily(f"straybit_{name}", what, labels=labels)
            for values, total in self.totals[name].items():
                family.add_metric(values, total)
            yield family
