"""The page that lists all metrics and events matches the code."""

import re
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families

from straybit_nodes.metrics import Metrics

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "nodes" / "README.md").read_text()
METRICS, _, EVENTS = PAGE.partition("## Metrics")[2].partition("## Logs")


def rows(part):
    return set(re.findall(r"^\| `([a-z_-]+)` \|", part, re.MULTILINE))


def test_every_metric_is_on_the_page():
    """The page lists exactly the metric names that a scrape returns."""
    families = Metrics().collect()
    names = {f"{family.name}_total" for family in families}
    assert rows(METRICS) == names
    assert all(re.fullmatch(r"straybit_[a-z_]+_total", name) for name in names)


def test_what_is_scraped_can_be_read():
    """The text is in Prometheus' format."""
    metrics = Metrics()
    metrics.count("detections", "scrub")
    samples = [
        s for f in text_string_to_metric_families(metrics.text().decode()) for s in f.samples
    ]
    assert ("straybit_detections_total", {"defence": "scrub"}, 1.0) in [
        (s.name, s.labels, s.value) for s in samples
    ]


def test_every_event_is_on_the_page():
    """The page lists exactly the events that the source code logs."""
    written = set()
    for source in (ROOT / "nodes").rglob("*.py"):
        text = source.read_text()
        written |= set(re.findall(r"log(?:\.write)?\(\s*\"([a-z-]+)\"", text))
    assert rows(EVENTS) == written
