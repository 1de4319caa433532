"""Toxiproxy's metrics in Prometheus' text format, updated while connections are open."""

from __future__ import annotations

from collections.abc import Iterable

from prometheus_client.core import CounterMetricFamily
from prometheus_client.registry import Collector

from straybit_faults.proxy.bodies import DIRECTIONS
from straybit_faults.proxy.proxy import Proxy

_LABELS = ("direction", "proxy", "listener", "upstream")


class Counters(Collector):
    """The bytes that each proxy has received and sent in each direction. Must be created in the data thread."""

    def __init__(self, proxies: Iterable[Proxy]) -> None:
        received = CounterMetricFamily("toxiproxy_proxy_received_bytes", "Bytes received", labels=_LABELS)
        sent = CounterMetricFamily("toxiproxy_proxy_sent_bytes", "Bytes sent", labels=_LABELS)
        for proxy in proxies:
            for name, direction in DIRECTIONS.items():
                labels, counts = (name, proxy.name, proxy.listen, proxy.upstream), proxy.counts(direction)
                received.add_metric(labels, counts[0])
                sent.add_metric(labels, counts[1])
        self._families = (received, sent)

    def collect(self) -> Iterable[CounterMetricFamily]:
        """Return the counters."""
        return self._families
